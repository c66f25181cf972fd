trireme_module(history SMALL DEPS trireme_apiserver trireme_backup)
