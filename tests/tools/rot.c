/* rot SEED FILE: damages a file as disks and people do, and says how. One seed does one thing:
 * pages overwritten with noise, with
 * zeros or with other pages of the file, single bits turned, or the end cut off. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/must.h"
#include "base/random.h"

#define PAGE 4096u

static void damage_page(struct random *r, int fd, uint64_t pages, unsigned kind)
{
    uint8_t page[PAGE];
    off_t at = (off_t)(random_below(r, pages) * PAGE);
    ssize_t got = pread(fd, page, PAGE, at);
    switch (kind) {
        case 0:
            random_fill(r, page, PAGE);
            break;
        case 1:
            memset(page, 0, PAGE);
            break;
        case 2:
            got = pread(fd, page, PAGE, (off_t)(random_below(r, pages) * PAGE));
            break;
        default:
            page[random_below(r, PAGE)] ^= (uint8_t)(1u << random_below(r, 8));
    }
    must(got >= 0);
    must(pwrite(fd, page, PAGE, at) == (ssize_t)PAGE);
}

int main(int argc, char **argv)
{
    static const char *const kinds[] = {"noise", "zeros", "other pages", "turned bits", "cut"};
    struct random r;
    struct stat st;
    if (argc != 3) {
        fprintf(stderr, "usage: rot SEED FILE\n");
        return 2;
    }
    int fd = open(argv[2], O_RDWR);
    if (fd < 0 || fstat(fd, &st) != 0 || st.st_size < (off_t)PAGE) {
        perror(argv[2]);
        return 1;
    }
    random_init_seed(&r, strtoull(argv[1], NULL, 0));
    uint64_t pages = (uint64_t)st.st_size / PAGE;
    unsigned kind = (unsigned)random_below(&r, 5);
    uint64_t n = 1 + random_below(&r, pages < 64 ? pages : 64);
    if (kind == 4) {
        n = random_below(&r, (uint64_t)st.st_size);
        must(ftruncate(fd, (off_t)n) == 0);
    }
    for (uint64_t i = 0; kind < 4 && i < n; i++) {
        damage_page(&r, fd, pages, kind);
    }
    printf("%s: %llu of %llu %s\n", kinds[kind], (unsigned long long)n,
           (unsigned long long)(kind == 4 ? (uint64_t)st.st_size : pages),
           kind == 4 ? "bytes left" : "pages");
    close(fd);
    return 0;
}
