const _: () = { fn f(level: tracing::Level) { highwater_replication::log_at!(level, field = 1, "{}", 2); } };
