package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
)

const webURL = "http://web.shop.meros:8000/health"

func (o *rollOptions) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("upgrades", o.upgrades, 0), atLeast("requests", o.requests, 1), atLeast("changes", o.changes, 1),
		atLeast("compare", int(o.compare/time.Second), 1)); err != nil {
		return err
	}
	return harness.With(func(base *harness.Cluster) error { return o.runIn(ctx, r, base) })
}

func (o *rollOptions) runIn(ctx context.Context, r *report, base *harness.Cluster) error {
	if r.verbose {
		defer func() { r.say("%s", base.Logs()) }()
	}
	c, err := shopcluster.Start(ctx, base)
	if err != nil {
		return err
	}
	steps := []func(context.Context, *report, *shopcluster.Cluster) error{o.roll, o.propagation, o.throughput}
	if o.private {
		private := strings.NewReplacer("    access: anyone\n", "", "    cpus:", "    role: shop\n    access: tenant\n    cpus:")
		c.ShopYAML = private.Replace(c.ShopYAML)
		steps = append(steps, o.versusOpen)
	}
	if _, err := c.Meros(ctx, c.ShopYAML, "apply", "-"); err != nil {
		return err
	}
	for _, step := range steps {
		if err := step(ctx, r, c); err != nil {
			return err
		}
	}
	return nil
}

// roll counts the requests that fail. The client looks the name up for each.
func (o *rollOptions) roll(ctx context.Context, r *report, c *shopcluster.Cluster) error {
	load, err := c.StartLoad("s1", webURL)
	if err != nil {
		return err
	}
	defer load.Stop()
	for i := range o.upgrades {
		r.say("upgrade %d", i+1)
		if _, err := c.Meros(ctx, strings.Replace(c.ShopYAML, "VERSION: v1", fmt.Sprint("VERSION: u", i), 1), "apply", "-"); err != nil {
			return err
		}
	}
	r.say("a failing upgrade")
	broken := strings.Replace(c.ShopYAML, "exec "+c.Shop+" web", "exit 1; web", 1)
	broken = strings.Replace(broken, "    instances: 3\n", "    instances: 3\n    upgradeStrategy: {rollbackAfterSeconds: 5}\n", 1)
	if _, err := c.Meros(ctx, broken, "apply", "-"); err == nil || !strings.Contains(err.Error(), "rolled back") {
		return fmt.Errorf("the failing upgrade was not rolled back: %v", err)
	}
	drained, _, err := webInstance(ctx, c)
	if err != nil {
		return err
	}
	r.say("a drain of %s", drained)
	if _, err := c.Meros(ctx, "", "drain", drained, "--wait"); err != nil {
		return err
	}
	if _, err := c.Meros(ctx, "", "reactivate", drained); err != nil {
		return err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	r.say("a failover of %s", leader)
	c.Kill(leader)
	if err := shopcluster.Await(ctx, "the new leader knows all endpoints", func() bool {
		out, _ := c.Meros(ctx, "", "services", "web.shop", "--json")
		return strings.Contains(out, `"complete": true`)
	}); err != nil {
		return err
	}
	enough := max(o.requests, load.Requests()+1)
	if err := shopcluster.Await(ctx, "the load has sent enough", func() bool { return load.Requests() >= enough }); err != nil {
		return err
	}
	requests, failed, why := load.Stop()
	if failed > 0 {
		r.say("%s", why)
	}
	r.set("requests", float64(requests))
	r.set("failed", float64(failed))
	return nil
}

// webInstance returns the slave and the address of an instance of the web app that is not on s1,
// where the client is, unless all are.
func webInstance(ctx context.Context, c *shopcluster.Cluster) (slave, address string, err error) {
	_, records, err := shopcluster.Resolver(c.Outside, shopcluster.IP("s1")).LookupSRV(ctx, "", "", "web.shop.meros.")
	for _, name := range shopcluster.Slaves {
		for _, rec := range records {
			if ip := shopcluster.IP(name); strings.HasPrefix(rec.Target, "ip-"+strings.ReplaceAll(ip, ".", "-")+".") {
				slave, address = name, net.JoinHostPort(ip, fmt.Sprint(rec.Port))
			}
		}
	}
	if err == nil && slave == "" {
		err = errors.New("web.shop has no instance")
	}
	return slave, address, err
}

// A probeApp is an app whose health checks this process answers, so that it knows when one fails.
type probeApp struct {
	name    string
	failing atomic.Bool
	failed  chan time.Time
}

func (p *probeApp) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if p.failing.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		select {
		case p.failed <- time.Now():
		default:
		}
	}
}

// propagation times the way from a failed health check to the last slave. A slave's DNS answers
// change after its nftables rules have.
func (o *rollOptions) propagation(ctx context.Context, r *report, c *shopcluster.Cluster) error {
	var ln net.Listener
	if err := c.Host("s1").Do(func() (err error) { ln, err = net.Listen("tcp4", "127.0.0.1:9999"); return err }); err != nil {
		return err
	}
	mux := http.NewServeMux()
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(ln) }()
	defer server.Close()
	var apps []*probeApp
	var definitions []string
	for i := range min(o.changes, 5) {
		p := &probeApp{name: fmt.Sprint("probe", i), failed: make(chan time.Time, 1)}
		mux.Handle("/"+p.name, p)
		apps = append(apps, p)
		definitions = append(definitions, fmt.Sprintf(`{"id": "/%[1]s", "cmd": "exec sleep 3600", "cpus": 0.1, "mem": 32, "constraints": [["hostname", "IS", "s1"]],
			"healthChecks": [{"protocol": "MESOS_HTTP", "port": 9999, "path": "/%[1]s", "delaySeconds": 0, "intervalSeconds": 1, "maxConsecutiveFailures": 1000}]}`, p.name))
	}
	if _, err := c.Meros(ctx, "["+strings.Join(definitions, ",")+"]", "apply", "-"); err != nil {
		return err
	}
	var wg sync.WaitGroup
	took, errs := make([]time.Duration, o.changes), make([]error, len(apps))
	for i, p := range apps {
		wg.Go(func() {
			for n := i; n < o.changes && errs[i] == nil; n += len(apps) {
				took[n], errs[i] = p.timeFailure(ctx, c)
			}
		})
	}
	wg.Wait()
	r.set("propagate_p50_ms", milliseconds(median(took)))
	r.set("propagate_ms", milliseconds(quantile(took, 0.99)))
	return errors.Join(errs...)
}

func (p *probeApp) timeFailure(ctx context.Context, c *shopcluster.Cluster) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	await := func(listed bool) error {
		for _, slave := range shopcluster.Slaves {
			for resolver := shopcluster.Resolver(c.Outside, shopcluster.IP(slave)); ; time.Sleep(2 * time.Millisecond) {
				_, records, err := resolver.LookupSRV(ctx, "", "", p.name+".meros.")
				var dns *net.DNSError
				if listed && len(records) > 0 || !listed && errors.As(err, &dns) && dns.IsNotFound {
					break
				}
				if ctx.Err() != nil {
					return fmt.Errorf("%s on %s: %w", p.name, slave, ctx.Err())
				}
				if listed { // not timed
					time.Sleep(100 * time.Millisecond)
				}
			}
		}
		return nil
	}
	if err := await(true); err != nil {
		return 0, err
	}
	select {
	case <-p.failed: // of the last round
	default:
	}
	p.failing.Store(true)
	defer p.failing.Store(false)
	select {
	case at := <-p.failed:
		err := await(false)
		return time.Since(at), err
	case <-ctx.Done():
		return 0, fmt.Errorf("%s is not checked: %w", p.name, ctx.Err())
	}
}

// throughput compares new connections to one instance: at its address, at the name's virtual IP as
// for a client that caches DNS answers, and with a lookup for each.
func (o *rollOptions) throughput(ctx context.Context, r *report, c *shopcluster.Cluster) error {
	if _, err := c.Meros(ctx, strings.Replace(c.ShopYAML, "instances: 3", "instances: 1", 1), "apply", "-"); err != nil {
		return err
	}
	host, direct, err := webInstance(ctx, c)
	if err != nil {
		return err
	}
	client := map[bool]string{true: "s2", false: "s1"}[host == "s1"]
	virtual, err := shopcluster.Resolver(c.Host(client), "127.0.0.1").LookupIP(ctx, "ip4", "web.shop.meros.")
	if err != nil {
		return err
	}
	var counts [3]float64
	for range 3 {
		for i, url := range []string{"http://" + direct + "/health", "http://" + virtual[0].String() + ":8000/health", webURL} {
			requests, err := o.countRequests(c, client, url)
			if err != nil {
				return err
			}
			counts[i] += requests
		}
	}
	r.set("per_second", counts[1]/3/o.compare.Seconds())
	r.set("vs_direct", counts[1]/counts[0])
	r.set("vs_direct_uncached", counts[2]/counts[0])
	return nil
}

// versusOpen compares new connections to the virtual IP while all apps are private and while none is,
// so that the slaves have no filter. The two alternate, which spreads the machine's other load.
func (o *rollOptions) versusOpen(ctx context.Context, r *report, c *shopcluster.Cluster) error {
	onS2 := strings.Replace(c.ShopYAML, "instances: 3", "instances: 1\n    constraints: [[hostname, IS, s2]]", 1)
	virtual, err := shopcluster.Resolver(c.Host("s1"), "127.0.0.1").LookupIP(ctx, "ip4", "web.shop.meros.")
	if err != nil {
		return err
	}
	counts := map[string]float64{}
	for range 3 {
		for _, access := range []string{"anyone", "tenant"} {
			if _, err := c.Meros(ctx, strings.ReplaceAll(onS2, "access: tenant", "access: "+access), "apply", "-"); err != nil {
				return err
			}
			requests, err := o.countRequests(c, "s1", "http://"+virtual[0].String()+":8000/health")
			if err != nil {
				return err
			}
			r.say("access %s: %.0f requests", access, requests)
			counts[access] += requests
		}
	}
	r.set("vs_open", counts["tenant"]/counts["anyone"])
	return nil
}

// countRequests runs one comparison's load, none of which may fail.
func (o *rollOptions) countRequests(c *shopcluster.Cluster, client, url string) (float64, error) {
	load, err := c.StartLoad(client, url)
	if err != nil {
		return 0, err
	}
	time.Sleep(o.compare)
	requests, failed, why := load.Stop()
	if failed > 0 || requests == 0 {
		return 0, fmt.Errorf("%s: %d of %d requests failed: %s", url, failed, requests, why)
	}
	return float64(requests), nil
}
