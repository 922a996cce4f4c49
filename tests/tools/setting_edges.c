/* setting_edges smallest|largest: the numbers of mailquorumd's settings table at one end of their
 * ranges, as a configuration file. */
#include <stdio.h>
#include <string.h>

#include "base/settings.h"
#include "node/config.h"

int main(int argc, char **argv)
{
    size_t n;
    const struct setting *table = config_settings(&n);
    if (argc != 2 || (strcmp(argv[1], "smallest") != 0 && strcmp(argv[1], "largest") != 0)) {
        fprintf(stderr, "usage: setting_edges smallest|largest\n");
        return 2;
    }
    for (size_t i = 0; i < n; i++) {
        const struct setting *row = &table[i];
        if (row->max == 0) {
            continue; /* no number */
        }
        unsigned long long value = argv[1][0] == 's' ? row->min : row->max;
        printf("[%s]\n%s = %llu%s\n", row->section, row->key, value,
               row->type == SETTING_TYPE_DURATION ? "ms" : "");
    }
    return 0;
}
