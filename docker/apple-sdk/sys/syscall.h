/* jemalloc includes this header, which Zig lacks for macOS, and uses nothing of it there. */
