#!/bin/bash
# Apply and the rules depend only on their arguments. The test starts from their object files and
# follows every reference into our own code. Each external symbol must be in a short list:
# symbols/rules.txt for raft/rules (which may not even allocate memory), symbols/apply.txt for
# storage/apply*. A line `boundary FILE` in a list stops the walk at that file.
source "$(dirname "$0")/lib/house.bash"

# A build keeps the objects of files that were moved or deleted.
mapfile -t objects < <(find "$BUILD" -path '*/mq_*.dir/*' -name '*.c.o' | sort |
    while read -r object; do
        file=${object##*.dir/}
        [[ ! -f ${file%.o} && $file != gen/* ]] || echo "$object"
    done)

# walk LIST REGEX: prints violations of the objects whose source path matches REGEX.
walk() {
    nm -A -P -g "${objects[@]}" | awk -v start="$2" -v rule="$1" -v list="$HOUSE/symbols/$1.txt" '
        BEGIN {
            while ((getline line < list) > 0) {
                sub(/#.*/, "", line)
                n = split(line, word, " ")
                if (n == 2 && word[1] == "boundary") boundary[word[2]] = 1
                else if (n) allowed[word[1]] = 1
            }
        }
        {
            object = $1; sub(/:$/, "", object)
            sub(/.*\/mq_[a-z]*\.dir\//, "", object); sub(/\.o$/, "", object)
            objects[object] = 1
            if ($3 == "U" || $3 == "w") uses[object] = uses[object] " " $2
            else home[$2] = object
        }
        END {
            for (object in objects)
                if (object ~ start) { queue[++tail] = object; from[object] = object }
            if (!tail) print "CMakeLists.txt:1: the build has no object of " start
            while (head < tail) {
                object = queue[++head]
                if (object in boundary) continue
                n = split(uses[object], symbol, " ")
                for (i = 1; i <= n; i++) {
                    s = symbol[i]
                    if (s in allowed || s ~ /^__(st[a-z]+_)?(asan|ubsan|sanitizer)_/) continue
                    if (!(s in home)) {
                        print object ":1: uses " s ", which is not in symbols/" rule ".txt" \
                            " (reached by " from[object] ")"
                    } else if (!(home[s] in from)) {
                        from[home[s]] = from[object] " > " home[s]
                        queue[++tail] = home[s]
                    }
                }
            }
        }' | sort -u
}

{
    walk rules '^(raft/rules|node/health)/'
    walk apply '^storage/apply'
} | verdict "${#objects[@]}"
