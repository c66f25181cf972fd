trireme_module(base DEPS fmt::fmt Threads::Threads)
