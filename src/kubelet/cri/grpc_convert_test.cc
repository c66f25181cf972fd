#include "kubelet/cri/grpc_convert.h"

#include <gtest/gtest.h>

namespace trireme::kubelet::cri {
namespace {

TEST(CriConvertTest, OnlyAStartThatWasInterruptedIsNoRun) {
  const auto state_after = [](const std::string& cause) {
    wire::ContainerStatus status;
    status.set_state(wire::CONTAINER_EXITED);
    status.set_reason("StartError");
    status.set_message("failed to create containerd task: failed to create shim task: " + cause);
    return from_wire(status).state;
  };
  EXPECT_EQ(state_after("context canceled: unknown"), ContainerState::kCreated);
  EXPECT_EQ(state_after("failed to start io pipe copy: unable to copy pipes: containerd-shim: opening w/o fifo "
                        "\"/run/stdout\" failed: context deadline exceeded"),
            ContainerState::kCreated);
  EXPECT_EQ(state_after("context deadline exceeded: unknown"), ContainerState::kExited);
  EXPECT_EQ(state_after("OCI runtime create failed: executable file not found in $PATH"), ContainerState::kExited);
}

TEST(CriConvertTest, ContainersThatHaveEndedUseNothing) {
  wire::ListContainerStatsResponse response;
  const auto add = [&](const char* id, const char* name) {
    wire::ContainerStats* stats = response.add_stats();
    stats->mutable_attributes()->set_id(id);
    stats->mutable_attributes()->mutable_metadata()->set_name(name);
    stats->mutable_writable_layer()->mutable_used_bytes()->set_value(4096);
    return stats;
  };
  add("1", "init");
  add("2", "main");
  wire::ContainerStats* restarted = add("3", "main");
  restarted->mutable_cpu()->set_timestamp(5);
  restarted->mutable_cpu()->mutable_usage_core_nano_seconds()->set_value(7);
  restarted->mutable_memory()->mutable_working_set_bytes()->set_value(11);
  const std::vector<ContainerStats> running = from_wire(response);
  ASSERT_EQ(running.size(), 1U);
  EXPECT_EQ(running[0].id, "3");
  EXPECT_EQ(running[0].timestamp, 5);
  EXPECT_EQ(running[0].cpu_usage_nanoseconds, 7U);
  EXPECT_EQ(running[0].memory_working_set_bytes, 11U);
}

TEST(CriConvertTest, TheEndOfAnExecutedCommandIsNoContainers) {
  const auto ended = [](const char* container, const char* process) {
    events::TaskEvent event;
    event.set_container_id(container);
    event.set_id(process);
    events::Envelope envelope;
    envelope.mutable_event()->set_value(event.SerializeAsString());
    return ended_task(envelope);
  };
  EXPECT_EQ(ended("c1", "c1"), "c1");
  EXPECT_EQ(ended("c1", ""), "c1") << "out of memory";
  EXPECT_EQ(ended("c1", "a-probe"), std::nullopt);
}

TEST(CriConvertTest, SecurityLabelsArePassedOn) {
  ContainerConfig config;
  wire::ContainerConfig sent;
  to_wire(config, &sent);
  EXPECT_FALSE(sent.linux().security_context().has_apparmor());
  EXPECT_FALSE(sent.linux().security_context().has_selinux_options());
  config.security.apparmor = SecurityProfile{SecurityProfile::Type::kLocalhost, "strict"};
  config.security.selinux = SelinuxOptions{"", "", "", "s0:c1,c2"};
  to_wire(config, &sent);
  const auto& security = sent.linux().security_context();
  EXPECT_EQ(security.apparmor().profile_type(), wire::SecurityProfile::Localhost);
  EXPECT_EQ(security.apparmor().localhost_ref(), "strict");
  EXPECT_EQ(security.apparmor_profile(), "localhost/strict");
  EXPECT_EQ(security.selinux_options().level(), "s0:c1,c2");
}

}  // namespace
}  // namespace trireme::kubelet::cri
