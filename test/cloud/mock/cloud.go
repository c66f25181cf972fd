package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"

	v1 "k8s.io/api/core/v1"
	provider "k8s.io/cloud-provider"
)

type machine struct{ ID, Zone, Private, Public string }

type balancer struct {
	listener net.Listener
	backends []string
}

type cloud struct {
	folder          string
	balancerAddress string
	mutex           sync.Mutex // Guards the rest.
	routes          []*provider.Route
	balancers       map[string]*balancer
}

func (c *cloud) Initialize(provider.ControllerClientBuilder, <-chan struct{}) {}
func (c *cloud) ProviderName() string                                         { return "mock" }
func (c *cloud) HasClusterID() bool                                           { return true }
func (c *cloud) Instances() (provider.Instances, bool)                        { return nil, false }
func (c *cloud) Zones() (provider.Zones, bool)                                { return nil, false }
func (c *cloud) Clusters() (provider.Clusters, bool)                          { return nil, false }
func (c *cloud) InstancesV2() (provider.InstancesV2, bool)                    { return c, true }
func (c *cloud) Routes() (provider.Routes, bool)                              { return c, true }
func (c *cloud) LoadBalancer() (provider.LoadBalancer, bool)                  { return c, true }

func (c *cloud) machine(name string) (found machine, err error) {
	text, err := os.ReadFile(filepath.Join(c.folder, name+".json"))
	if err == nil {
		err = json.Unmarshal(text, &found)
	}
	return found, err
}

func (c *cloud) InstanceExists(_ context.Context, node *v1.Node) (bool, error) {
	found, err := c.machine(node.Name)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return node.Spec.ProviderID == "" || node.Spec.ProviderID == "mock://"+found.ID, err
}

func (c *cloud) InstanceShutdown(context.Context, *v1.Node) (bool, error) { return false, nil }

func (c *cloud) InstanceMetadata(_ context.Context, node *v1.Node) (*provider.InstanceMetadata, error) {
	found, err := c.machine(node.Name)
	if err != nil {
		return nil, err
	}
	return &provider.InstanceMetadata{ProviderID: "mock://" + found.ID, InstanceType: "small", Zone: found.Zone, Region: "mock",
		NodeAddresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: found.Private},
			{Type: v1.NodeExternalIP, Address: found.Public}, {Type: v1.NodeHostName, Address: node.Name}}}, nil
}

func (c *cloud) ListRoutes(context.Context, string) ([]*provider.Route, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return append([]*provider.Route{}, c.routes...), nil
}

func (c *cloud) CreateRoute(_ context.Context, _ string, _ string, route *provider.Route) error {
	target, err := c.machine(string(route.TargetNode))
	if err == nil {
		err = exec.Command("ip", "route", "replace", route.DestinationCIDR, "via", target.Private).Run()
	}
	if err == nil {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		c.routes = append(c.routes, route)
	}
	return err
}

func (c *cloud) DeleteRoute(_ context.Context, _ string, route *provider.Route) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for i, each := range c.routes {
		if each.DestinationCIDR == route.DestinationCIDR {
			c.routes = append(c.routes[:i], c.routes[i+1:]...)
			break
		}
	}
	return exec.Command("ip", "route", "flush", "exact", route.DestinationCIDR).Run()
}

func (c *cloud) status() *v1.LoadBalancerStatus {
	mode := v1.LoadBalancerIPModeProxy
	return &v1.LoadBalancerStatus{Ingress: []v1.LoadBalancerIngress{{IP: c.balancerAddress, IPMode: &mode}}}
}

func (c *cloud) GetLoadBalancerName(_ context.Context, _ string, service *v1.Service) string {
	return provider.DefaultLoadBalancerName(service)
}

func (c *cloud) GetLoadBalancer(_ context.Context, _ string, service *v1.Service) (*v1.LoadBalancerStatus, bool, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.status(), c.balancers[string(service.UID)] != nil, nil
}

func (c *cloud) EnsureLoadBalancer(_ context.Context, _ string, service *v1.Service, nodes []*v1.Node) (*v1.LoadBalancerStatus, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	port := service.Spec.Ports[0]
	own := c.balancers[string(service.UID)]
	if own == nil {
		listener, err := net.Listen("tcp", fmt.Sprintf("%s:%d", c.balancerAddress, port.Port))
		if err != nil {
			return nil, err
		}
		own = &balancer{listener: listener}
		c.balancers[string(service.UID)] = own
		go c.serve(own)
	}
	own.backends = nil
	for _, node := range nodes {
		if target, err := c.machine(node.Name); err == nil {
			own.backends = append(own.backends, net.JoinHostPort(target.Private, strconv.Itoa(int(port.NodePort))))
		}
	}
	return c.status(), nil
}

func (c *cloud) UpdateLoadBalancer(ctx context.Context, cluster string, service *v1.Service, nodes []*v1.Node) error {
	_, err := c.EnsureLoadBalancer(ctx, cluster, service, nodes)
	return err
}

func (c *cloud) EnsureLoadBalancerDeleted(_ context.Context, _ string, service *v1.Service) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if own := c.balancers[string(service.UID)]; own != nil {
		delete(c.balancers, string(service.UID))
		return own.listener.Close()
	}
	return nil
}

// serve gives each connection to the next backend.
func (c *cloud) serve(own *balancer) {
	for turn := 0; ; turn++ {
		client, err := own.listener.Accept()
		if err != nil {
			return
		}
		c.mutex.Lock()
		backends := own.backends
		c.mutex.Unlock()
		go func() {
			defer client.Close()
			if len(backends) == 0 {
				return
			}
			if backend, err := net.Dial("tcp", backends[turn%len(backends)]); err == nil {
				defer backend.Close()
				go io.Copy(backend, client)
				io.Copy(client, backend)
			}
		}()
	}
}
