trireme_module(explain SMALL DEPS trireme_client)
