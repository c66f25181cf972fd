// What `trireme cluster` reads: kind's configuration file, ports, mounts, and a cluster's own description.
#include <cstdlib>

#include "cluster/kind_config.h"
#include "cluster/toml.h"
#include "fuzz.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nnetworking: {ipFamily: dual, apiServerPort: -1}\nnodes:\n"
    "- {image: 'a:v1.33.0', labels: {a: b}, extraMounts: [{hostPath: a, containerPath: /b}]}\n"
    "- {role: worker, extraPortMappings: [{containerPort: 1, listenAddress: '::1', protocol: udp}]}\n",
    "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nkubeadmConfigPatches:\n"
    "- '{kind: ClusterConfiguration, apiServer: {extraArgs: [{name: a, value: /b}], extraVolumes: [{mountPath: "
    "/b}]}}'\n"
    "- '{kind: InitConfiguration, nodeRegistration: {taints: [{key: a}]}}'\n- '{kind: KubeletConfiguration, a: 1}'\n",
    "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\ncontainerdConfigPatches:\n"
    "- plugins.'io.containerd.grpc.v1.cri'.registry = {mirrors.a.endpoint = ['b'], configs.a.auth.auth = 'c'}\n"
    "kubeadmConfigPatchesJSON6902: [{kind: ClusterConfiguration, patch: '[{op: add, path: /a/-, value: b}]'}]\n",
    R"({"format":1,"api":"[::1]:1:2/udp@a","hostPorts":[1],"mounts":["/a:/b:ro"],"nodes":[{"name":"a","number":1}]})",
    "[a.'b']  # \u00e9\nc = [0x1, -2.5e3, inf, true, 1979-05-27T07:32:00.5+01:00]\n"
    "[[d]]\ne = {f = \"\\u00e9\", g = '''h'''}\ni = \"\"\"j\\\n \u00e9\"\"\"\n",
    nullptr};

}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  const std::string_view text = fuzz::text_of(data, size);
  (void)cluster::Spec::parse(text);
  (void)cluster::parse_toml(text);
  (void)cluster::read_kind_config(text, "");
  if (const auto port = cluster::Port::parse(text); port.ok() && !cluster::Port::parse(port->to_string()).ok())
    std::abort();
  return 0;
}
