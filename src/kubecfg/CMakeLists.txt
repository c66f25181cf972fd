trireme_module(kubecfg SMALL DEPS trireme_client trireme_api trireme_net trireme_base)
