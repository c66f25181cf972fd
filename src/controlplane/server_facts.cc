#include "controlplane/server_facts.h"

#include "api/time.h"
#include "backup/snapshots.h"
#include "base/version.h"
#include "pki/certificates.h"

namespace trireme::controlplane {

api::Value server_facts(const ServerSettings& settings, store::Store& store, WallTime now) {
  api::Value facts = api::Value::Map{{"version", kRelease},
                                     {"kubernetesVersion", kVersion},
                                     {"store", settings.store.etcd ? "etcd" : "embedded"},
                                     {"snapshotSchedule", settings.snapshots.schedule},
                                     {"problems", api::Value::array()}};
  if (const auto size = store.size_bytes(); size.ok()) facts["storeBytes"] = *size;

  const std::string& folder = settings.snapshots.folder;
  const auto snapshots = backup::own_scheduled_snapshots(folder, settings.machine);
  if (!snapshots.empty()) facts["lastSnapshot"] = snapshots.front().info.created.to_string();

  const std::vector<pki::KeptCertificate> certificates = pki::kept_certificates(settings.machine.data_dir);
  if (const pki::KeptCertificate* first = pki::first_to_expire(certificates)) {
    facts["firstCertificate"] =
        api::Value::Map{{"name", first->name},
                        {"expires", api::Time(first->info.not_after).to_string()},
                        {"renewsItself", first->renewal == pki::KeptCertificate::Renewal::kAutomatic}};
  }
  for (const pki::KeptCertificate& each : pki::ending_certificates(certificates, now)) {
    facts["problems"].push_back("Certificate " + each.name + " expires on " +
                                api::Time(each.info.not_after).to_string() + ": " + pki::remedy_for(each));
  }
  return facts;
}

}  // namespace trireme::controlplane
