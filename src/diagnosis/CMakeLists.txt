trireme_module(diagnosis SMALL DEPS trireme_node)
