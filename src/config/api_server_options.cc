#include "config/api_server_options.h"

namespace trireme::config {

void add_api_server_flags(FlagSet& flags, ApiServerOptions& options) {
  flags.section("API server");
  flags.add("service-node-port-range", &options.node_ports, "ports of services on nodes: FIRST-LAST");
  flags.add("event-ttl", &options.event_ttl, "time for which events are kept");
  flags.add("runtime-config", &options.runtime_config,
            "APIs to switch off or on: batch/v1=false, apps/v1/daemonsets=false, api/all=false");
  flags.add("anonymous-auth", &options.anonymous,
            "let requests without credentials in as system:anonymous; a machine needs that to join");
  flags.add("enable-bootstrap-token-auth", &options.bootstrap_tokens, "take the tokens by which machines join");
  flags.add("authorization-mode", &options.authorization,
            "Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny, in this order");
  flags.add("service-account-issuer", &options.issuers, "issuer of service account tokens; further ones are accepted");
  flags.add("api-audiences", &options.audiences, "audiences of this server (default: the issuer)");
  flags.add("service-account-signing-key-file", &options.signing_key_file, "key that signs service account tokens");
  flags.add("service-account-key-file", &options.token_key_files, "more keys or certificates that verify such tokens");
  flags.add("tls-cert-file", &options.tls_cert_file, "the server's certificate");
  flags.add("tls-private-key-file", &options.tls_key_file, "its key");
  flags.add("client-ca-file", &options.client_ca_file, "CA of the clients' certificates");
  flags.add("proxy-client-cert-file", &options.proxy_client_cert_file,
            "certificate for connections to extension API servers");
  flags.add("proxy-client-key-file", &options.proxy_client_key_file, "its key");
  flags.add("kubelet-certificate-authority", &options.kubelet_ca_file, "CA of the kubelets' certificates");
  flags.add("kubelet-client-certificate", &options.kubelet_client_cert_file, "certificate for connections to kubelets");
  flags.add("kubelet-client-key", &options.kubelet_client_key_file, "its key");
  flags.add("kubelet-preferred-address-types", &options.kubelet_address_types,
            "kinds of a Node's addresses at which its kubelet is called (default: InternalIP,ExternalIP,Hostname)");
}

}  // namespace trireme::config
