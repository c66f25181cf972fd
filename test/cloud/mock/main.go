// Runs the four controllers of k8s.io/cloud-provider over a cloud that consists of a folder and this network namespace.
//
//	mock KUBECONFIG FOLDER POD_RANGE
//
// FOLDER/NAME.json describes the machine NAME, which is terminated when that file is deleted. Routes go into the
// kernel's table. A load balancer listens on BALANCER_ADDRESS, and passes connections on to the node ports.
package main

import (
	"context"
	"log"
	"net"
	"os"
	"time"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	"k8s.io/cloud-provider/controllers/route"
	"k8s.io/cloud-provider/controllers/service"
	"k8s.io/component-base/featuregate"
	metrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: mock KUBECONFIG FOLDER POD_RANGE")
	}
	config := must(clientcmd.BuildConfigFromFlags("", os.Args[1]))
	config.QPS, config.Burst = 100, 100
	client := kubernetes.NewForConfigOrDie(config)
	_, pods, err := net.ParseCIDR(os.Args[3])
	must(pods, err)
	cloud := &cloud{folder: os.Args[2], balancerAddress: os.Getenv("BALANCER_ADDRESS"), balancers: map[string]*balancer{}}

	ctx := context.Background()
	factory := informers.NewSharedInformerFactory(client, 0)
	nodes := factory.Core().V1().Nodes()
	counters := metrics.NewControllerManagerMetrics("mock")
	go must(node.NewCloudNodeController(nodes, client, cloud, 5*time.Second, 2, 1)).RunWithContext(ctx, counters)
	go must(nodelifecycle.NewCloudNodeLifecycleController(nodes, client, cloud, time.Second, 1)).Run(ctx, counters)
	go must(route.New(cloud, client, nodes, "mock", []*net.IPNet{pods})).Run(ctx, time.Second, counters)
	go must(service.New(cloud, client, factory.Core().V1().Services(), nodes, "mock", featuregate.NewFeatureGate())).Run(ctx, 1, counters)
	factory.Start(ctx.Done())
	select {}
}
