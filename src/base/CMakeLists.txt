trireme_module(base HOT DEPS fmt::fmt Threads::Threads)
