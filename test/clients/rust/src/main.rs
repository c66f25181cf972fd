//! The steps of ../../clients.test with kube-rs.

use futures::StreamExt;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::api::{AttachParams, ListParams, Patch, PatchParams};
use kube::runtime::{WatchStreamExt, reflector, watcher};
use kube::{Api, Client, Discovery, ResourceExt};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const NAMESPACE: &str = "clients";

async fn discover(client: Client) -> Result {
    let discovery = Discovery::new(client).run().await?;
    let (resource, _) = discovery.get("apps").and_then(|group| group.recommended_kind("Deployment")).ok_or("no Deployment")?;
    println!("discovery {}", resource.plural);
    Ok(())
}

async fn page(maps: &Api<ConfigMap>) -> Result {
    let mut params = ListParams::default().labels("paged").limit(10);
    let (mut objects, mut pages) = (0, 0);
    while pages == 0 || params.continue_token.is_some() {
        let list = maps.list(&params).await?;
        (objects, pages) = (objects + list.items.len(), pages + 1);
        params.continue_token = list.metadata.continue_.filter(|token| !token.is_empty());
    }
    println!("paging {objects} objects in {pages} pages");
    Ok(())
}

async fn apply(maps: &Api<ConfigMap>) -> Result {
    let wanted = |value| Patch::Apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "applied"}, "data": {"v": value}}));
    maps.patch("applied", &PatchParams::apply("first"), &wanted("1")).await?;
    let Err(kube::Error::Api(conflict)) = maps.patch("applied", &PatchParams::apply("second"), &wanted("2")).await else {
        return Err("no conflict".into());
    };
    let forced = maps.patch("applied", &PatchParams::apply("second").force(), &wanted("2")).await?;
    println!("apply {} then {}", conflict.code, forced.data.ok_or("no data")?["v"]);
    Ok(())
}

/// Returns standard output, standard error and the exit code.
async fn shell(pods: &Api<Pod>, script: &str, input: Option<&[u8]>) -> Result<(Vec<u8>, String, String)> {
    let mut process = pods.exec("target", ["sh", "-c", script], &AttachParams::default().stdin(input.is_some())).await?;
    let status = process.take_status().ok_or("no status")?;
    if let (Some(data), Some(mut stdin)) = (input, process.stdin()) {
        stdin.write_all(data).await?;
        stdin.shutdown().await?;
    }
    let (mut stdout, mut stderr) = (Vec::new(), String::new());
    process.stdout().ok_or("no stdout")?.read_to_end(&mut stdout).await?;
    process.stderr().ok_or("no stderr")?.read_to_string(&mut stderr).await?;
    let causes = status.await.ok_or("no exit status")?.details.and_then(|details| details.causes).unwrap_or_default();
    Ok((stdout, stderr, causes.into_iter().find_map(|cause| cause.message).unwrap_or("0".into())))
}

async fn use_pod(pods: &Api<Pod>) -> Result {
    print!("logs {}", pods.logs("target", &Default::default()).await?);
    let (stdout, stderr, code) = shell(pods, "echo out; echo err >&2; exit 3", None).await?;
    println!("exec {} {} {code}", String::from_utf8(stdout)?.trim(), stderr.trim());

    let data: Vec<u8> = (0..1_u32 << 20).map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    shell(pods, "cat >/tmp/copy; exit", Some(&data)).await?;
    println!("copy {}", if shell(pods, "cat /tmp/copy", None).await?.0 == data { "equal" } else { "differs" });

    let mut ports = pods.portforward("target", &[8080]).await?;
    let mut connection = ports.take_stream(8080).ok_or("no stream")?;
    connection.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await?;
    println!("forward {}", answer.lines().last().unwrap_or_default());
    Ok(())
}

/// kube-rs has no election of its own. Those on top of it rely on this: of two updates of one version, the second fails.
async fn lead(leases: &Api<Lease>) -> Result {
    let seen = leases.get("leader").await?;
    let claim = |holder: &str| {
        let mut lease = seen.clone();
        lease.spec.get_or_insert_default().holder_identity = Some(holder.into());
        lease
    };
    leases.replace("leader", &Default::default(), &claim("client")).await?;
    if let Err(kube::Error::Api(refusal)) = leases.replace("leader", &Default::default(), &claim("rival")).await
        && refusal.code == 409
    {
        println!("leader elected");
    }
    Ok(())
}

async fn inform(maps: Api<ConfigMap>) {
    let (store, writer) = reflector::store();
    let mut events = watcher(maps, watcher::Config::default().labels("watched")).default_backoff().reflect(writer).boxed();
    for (name, result) in [("before", "synced"), ("after", "informer followed")] {
        while store.state().iter().map(|each| each.name_any()).collect::<Vec<_>>() != [name] {
            events.next().await;
        }
        println!("{result}");
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let client = Client::try_default().await?;
    let maps = Api::namespaced(client.clone(), NAMESPACE);
    discover(client.clone()).await?;
    page(&maps).await?;
    apply(&maps).await?;
    use_pod(&Api::namespaced(client.clone(), NAMESPACE)).await?;
    lead(&Api::namespaced(client, NAMESPACE)).await?;
    inform(maps).await;
    Ok(())
}
