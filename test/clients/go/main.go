// The steps of ../clients.test with client-go.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes/scheme"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/exec"
)

const namespace = "clients"

var (
	ctx    = context.Background()
	config = must(clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{}).ClientConfig())
	core   = coreclient.NewForConfigOrDie(config)
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func discover() {
	groups := must(restmapper.GetAPIGroupResources(discovery.NewDiscoveryClientForConfigOrDie(config)))
	mapping := must(restmapper.NewDiscoveryRESTMapper(groups).RESTMapping(schema.GroupKind{Group: "apps", Kind: "Deployment"}))
	fmt.Println("discovery", mapping.Resource.Resource)
}

func page() {
	options := metav1.ListOptions{LabelSelector: "paged", Limit: 10}
	objects, pages := 0, 0
	for pages == 0 || options.Continue != "" {
		list := must(core.ConfigMaps(namespace).List(ctx, options))
		objects, pages, options.Continue = objects+len(list.Items), pages+1, list.Continue
	}
	fmt.Println("paging", objects, "objects in", pages, "pages")
}

func apply() {
	as := func(manager, value string, force bool) (*corev1.ConfigMap, error) {
		wanted := applycorev1.ConfigMap("applied", namespace).WithData(map[string]string{"v": value})
		return core.ConfigMaps(namespace).Apply(ctx, wanted, metav1.ApplyOptions{FieldManager: manager, Force: force})
	}
	must(as("first", "1", false))
	_, conflict := as("second", "2", false)
	fmt.Println("apply", conflict.(*apierrors.StatusError).Status().Code, "then", must(as("second", "2", true)).Data["v"])
}

func ofTarget(subresource string) *rest.Request {
	return core.RESTClient().Get().Namespace(namespace).Resource("pods").Name("target").SubResource(subresource)
}

// shell uses WebSocket without the fallback to SPDY, which would hide a failure.
func shell(script string, input io.Reader) (string, string, error) {
	options := &corev1.PodExecOptions{Command: []string{"sh", "-c", script}, Stdin: input != nil, Stdout: true, Stderr: true}
	url := ofTarget("exec").VersionedParams(options, scheme.ParameterCodec).URL()
	var stdout, stderr bytes.Buffer
	executor := must(remotecommand.NewWebSocketExecutor(config, http.MethodGet, url.String()))
	err := executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: input, Stdout: &stdout, Stderr: &stderr})
	return stdout.String(), stderr.String(), err
}

func execute() {
	stdout, stderr, err := shell("echo out; echo err >&2; exit 3", nil)
	var exit exec.ExitError
	if !errors.As(err, &exit) {
		log.Panic(err)
	}
	fmt.Println("exec", strings.TrimSpace(stdout), strings.TrimSpace(stderr), exit.ExitStatus())
}

func copyFile() {
	data := make([]byte, 1<<20)
	must(rand.Read(data))
	if _, _, err := shell("cat >/tmp/copy; exit", bytes.NewReader(data)); err != nil {
		log.Panic(err)
	}
	back, _, err := shell("cat /tmp/copy", nil)
	if must(back, err) == string(data) {
		fmt.Println("copy equal")
	}
}

func forward() {
	dialer := must(portforward.NewSPDYOverWebsocketDialer(ofTarget("portforward").URL(), config))
	stop, ready := make(chan struct{}), make(chan struct{})
	defer close(stop)
	forwarder := must(portforward.NewOnAddresses(dialer, []string{"127.0.0.1"}, []string{"0:8080"}, stop, ready, io.Discard, log.Writer()))
	go func() { must(0, forwarder.ForwardPorts()) }()
	<-ready
	response := must(http.Get(fmt.Sprintf("http://127.0.0.1:%d/", must(forwarder.GetPorts())[0].Local)))
	fmt.Print("forward ", string(must(io.ReadAll(response.Body))))
}

func lead() {
	term, end := context.WithCancel(ctx)
	leaderelection.RunOrDie(term, leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: namespace, Name: "leader"},
			Client:     coordinationclient.NewForConfigOrDie(config),
			LockConfig: resourcelock.ResourceLockConfig{Identity: "client"},
		},
		LeaseDuration: 3 * time.Second, RenewDeadline: 2 * time.Second, RetryPeriod: 500 * time.Millisecond,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { fmt.Println("leader elected"); end() },
			OnStoppedLeading: func() {},
		},
	})
}

func inform() {
	watched := func(options *metav1.ListOptions) { options.LabelSelector = "watched" }
	informer := cache.NewSharedInformer(cache.NewFilteredListWatchFromClient(core.RESTClient(), "configmaps", namespace, watched), &corev1.ConfigMap{}, 0)
	go informer.RunWithContext(ctx)
	await := func(name string) {
		for strings.Join(informer.GetStore().ListKeys(), ",") != namespace+"/"+name {
			time.Sleep(50 * time.Millisecond)
		}
	}
	await("before")
	fmt.Println("synced")
	await("after")
	fmt.Println("informer followed")
}

func main() {
	discover()
	page()
	apply()
	fmt.Print("logs ", string(must(core.Pods(namespace).GetLogs("target", &corev1.PodLogOptions{}).DoRaw(ctx))))
	execute()
	copyFile()
	forward()
	lead()
	inform()
}
