package partial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/offer"
)

const requestEvery = 50 * time.Millisecond

// deploy starts Marathon with an app that takes some seconds to start, and returns the slaves that run it.
func (l *lab) deploy(instances, startup int) (hosts []string) {
	l.must(l.Run("marathon"))
	app := fmt.Sprintf(`{"id": "/web", "cmd": "sleep %d; exec %s web :$PORT0 none", "cpus": 0.5, "mem": 64, "instances": %d, "portDefinitions": [{"port": 10080}],
		"healthChecks": [{"protocol": "MESOS_HTTP", "path": "/health", "delaySeconds": 0, "intervalSeconds": 2}]}`, startup, l.Shop, instances)
	l.await("the app is deployed", func() error {
		_, err := l.Meros(l.ctx, app, "apply", "-")
		return err
	})
	l.awaitInstances(instances)
	endpoints := l.endpoints()
	for _, slave := range l.Slaves {
		l.await(slave+" serves every instance", func() error {
			_, records, err := shopcluster.Resolver(l.Outside, shopcluster.IP(slave)).LookupSRV(l.ctx, "", "", "web.meros.")
			return errors.Join(err, expect(len(records) == instances, "it has %d", len(records)))
		})
		if slices.ContainsFunc(endpoints, func(e offer.Endpoint) bool { return e.IP == shopcluster.IP(slave) }) {
			hosts = append(hosts, slave)
		}
	}
	l.must(expect(len(hosts) == min(instances, len(l.Slaves)), "the instances are not spread: %v", endpoints))
	return hosts
}

// endpoints returns those that the leader publishes.
func (l *lab) endpoints() []offer.Endpoint {
	var answer struct{ Endpoints []offer.Endpoint }
	l.await("the endpoints are listed", func() error { return l.get("/services/web", &answer) })
	return answer.Endpoints
}

func (l *lab) awaitInstances(n int) {
	l.awaitRunning(n)
	l.await("the instances are published", func() error { return expect(len(l.endpoints()) == n, "there are not %d", n) })
}

// request goes to the app's service port on a slave.
func (l *lab) request(slave string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	_, err := l.fetch(ctx, "http://"+shopcluster.IP(slave)+":10080/health")
	return err
}

// slavesAreCutOff cuts off the three slaves that run the app, with requests through every slave.
func (l *lab) slavesAreCutOff(slaves int) float64 {
	const instances = 3
	l.start(1, slaves)
	hosts := l.deploy(instances, 8) // so the slaves return before any replacement is available
	watching, stop := context.WithCancel(l.ctx)
	defer stop()
	l.background.Go(func() {
		l.cutOff(hosts...)
		l.awaitHealth()
		l.sleep(5 * time.Second) // a kill on the slaves' return shows only after the stop delay
		l.awaitInstances(instances)
		stop()
	})
	var failed []error
	published := map[string]bool{} // at any time
	for i := 0; watching.Err() == nil; i++ {
		l.sleep(requestEvery)
		if err := l.request(l.Slaves[i%slaves], bound); err != nil {
			failed = append(failed, err)
		}
		if i%10 != 0 {
			continue
		}
		for _, e := range l.endpoints() {
			published[fmt.Sprintf("http://%s:%d/health", e.IP, e.Ports[0].Number)] = true
		}
		serving := 0
		for url := range published {
			if _, err := l.fetch(l.ctx, url); err == nil {
				serving++
			}
		}
		l.must(expect(serving >= instances, "only %d of %d instances serve", serving, instances))
	}
	l.must(expect(len(failed) == 0, "%d requests have failed: %.500v", len(failed), errors.Join(failed...)))
	return float64(len(failed))
}

// timeFailures sends requests through a slave until 40 in a row succeed. It returns the seconds
// from now until the last that failed was sent.
func (l *lab) timeFailures(slave string) float64 {
	began := time.Now()
	var last time.Duration
	l.await("requests succeed", func() (failure error) {
		var mu sync.Mutex
		var requests sync.WaitGroup
		for range 40 {
			sent := time.Since(began)
			requests.Go(func() {
				if err := l.request(slave, 500*time.Millisecond); err != nil {
					mu.Lock()
					defer mu.Unlock()
					last, failure = max(last, sent), err
				}
			})
			l.sleep(requestEvery)
		}
		requests.Wait()
		return failure
	})
	return last.Seconds()
}

// hostDies cuts off both slaves at first, so that no master can tell the client's slave.
func (l *lab) hostDies() float64 {
	l.start(1, 2)
	l.deploy(2, 0)
	l.expectProblem("slave-silent|slave-unreachable", "s2")
	l.must(l.Network.Filter("drop"))
	l.must(l.PowerOff("s2"))
	took := l.timeFailures("s1")
	l.must(l.Network.Cut([]string{"s2"}, []string{"m1", "s1"}))
	l.listing.Wait()
	l.must(errors.Join(l.Network.Filter(), l.Run("s2")))
	l.awaitHealth()
	l.awaitInstances(2)
	return took
}

func (l *lab) instanceExitsWithoutLeader() float64 {
	l.start(3, 1)
	l.deploy(2, 0)
	l.expectProblem("no-leader")
	l.Kill("m2")
	l.Kill("m3")
	l.listing.Wait()
	instances := slices.DeleteFunc(l.Host("s1").Processes(), func(pid int) bool {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		return string(name) != "shop\n"
	})
	l.must(expect(len(instances) == 2, "the instances' processes are %v", instances))
	l.must(syscall.Kill(instances[0], syscall.SIGKILL))
	took := l.timeFailures("s1")
	l.must(errors.Join(l.Run("m2"), l.Run("m3")))
	l.awaitInstances(2)
	return took
}
