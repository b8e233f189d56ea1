/* Preloaded into a node, this holds back each of its syncs. sync_delay.rs explains how it is used. */
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* A map of the file that the test writes, so that a sync without a delay costs no further system call. */
static const volatile uint32_t *delay_ms;

[[gnu::constructor]] static void map_delay() {
    const char *path = getenv("COMPAT_SYNC_DELAY");
    int file = path == nullptr ? -1 : open(path, O_RDONLY);
    delay_ms = mmap(nullptr, sizeof *delay_ms, PROT_READ, MAP_SHARED, file, 0);
    if (delay_ms == MAP_FAILED) {
        perror("cannot map the file of COMPAT_SYNC_DELAY");
        abort();
    }
    close(file);
}

static int64_t now_us() {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1'000'000 + now.tv_nsec / 1'000;
}

/* Waits in short steps, so that a lower delay also ends the waits that have begun. */
static void hold_back() {
    constexpr int64_t step_us = 10'000;
    int64_t began = now_us(), left;
    while (*delay_ms > 0 && (left = began + *delay_ms * INT64_C(1'000) - now_us()) > 0) {
        usleep(left < step_us ? left : step_us);
    }
}

int fsync(int file) {
    hold_back();
    return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    hold_back();
    return syscall(SYS_fdatasync, file);
}
