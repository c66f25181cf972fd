trireme_module(base FAST DEPS fmt::fmt Threads::Threads)
