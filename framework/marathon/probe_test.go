package marathon

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
)

func TestProber_UsesIPIfHostDoesNotResolve(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	address := server.Listener.Addr().(*net.TCPAddr)
	for _, protocol := range []string{spec.HTTP, spec.TCP} {
		// An empty label makes the lookup fail without a query.
		q := Probe{Host: "no..name", IP: address.IP.String(), Port: address.Port, Protocol: protocol, Path: "/", Timeout: time.Minute}
		got, _ := newProber(nil).attempt(t.Context(), q)
		require.True(t, got.OK, got.Cause)
	}
	require.Equal(t, "localhost", reachableHost(t.Context(), Probe{Host: "localhost", IP: "127.0.0.2", Timeout: time.Minute}))
}

// fakeProber opens no socket. A dial succeeds if connect returns nil.
func fakeProber(descriptors int, connect func(ctx context.Context, address string) error) *prober {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		if err := connect(ctx, address); err != nil {
			return nil, err
		}
		conn, _ := net.Pipe()
		return conn, nil
	}
	return &prober{slots: newProbeSlots(descriptors), dialTCP: dial, dialHTTP: dial}
}

func TestProber_HangingProbes(t *testing.T) {
	const hanging, timeout = 2000, 20 * time.Second
	for name, tc := range map[string]struct {
		descriptors int
		rechecks    bool
		delay       time.Duration // of a healthy instance's probe
		open        int32
	}{
		"GiveUpTheirTurns":      {descriptors: 65536, delay: 3 * probeTurn, open: hanging},
		"AQuarterOfDescriptors": {descriptors: 4096, delay: timeout + probeTurn, open: 1024},
		"FewDescriptors":        {descriptors: 1024, delay: 3 * timeout, open: 512},
		"RechecksGoLast":        {descriptors: 65536, rechecks: true, delay: probeTurn, open: hanging},
		"RechecksLeaveSlots":    {descriptors: 1024, rechecks: true, open: 256},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var open atomic.Int32
				p := fakeProber(tc.descriptors, func(ctx context.Context, address string) error {
					if address == "lost:0" {
						open.Add(1)
						<-ctx.Done()
					}
					return ctx.Err()
				})
				for range hanging {
					go p.run(t.Context(), Probe{Host: "lost", Protocol: spec.TCP, Timeout: timeout, Recheck: tc.rechecks}, func(Probed) {})
				}
				synctest.Wait()

				began, delay := time.Now(), make(chan time.Duration, 1)
				go p.run(t.Context(), Probe{Host: "healthy", Protocol: spec.TCP, Timeout: timeout}, func(Probed) { delay <- time.Since(began) })
				time.Sleep(timeout / 2)
				require.Equal(t, tc.open, open.Load())
				require.Equal(t, tc.delay, <-delay)
			})
		})
	}
}

// The bound on open probes bounds descriptors only if each has one socket.
func TestProber_OneSocketAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int32
		p := fakeProber(1024, func(ctx context.Context, address string) error {
			if open.Add(1) > 1 {
				t.Errorf("%s was dialled beside another socket", address)
			}
			defer open.Add(-1)
			<-ctx.Done()
			return ctx.Err()
		})

		began := time.Now()
		result, _ := p.attempt(t.Context(), Probe{Host: "lost", SlaveAddress: "lost:5051", Protocol: spec.TCP, Timeout: 20 * time.Second})
		require.True(t, result.Unreached)
		require.Equal(t, 23*time.Second, time.Since(began))
	})
}

func TestProber_LackOfDescriptorsIsNoResult(t *testing.T) {
	shortages := []error{syscall.EMFILE, syscall.ENFILE, &net.DNSError{Err: "socket: " + syscall.EMFILE.Error()}}
	for _, shortage := range shortages {
		for _, protocol := range []string{spec.HTTP, spec.TCP} {
			synctest.Test(t, func(t *testing.T) {
				ends := time.Now().Add(5 * time.Second)
				p := fakeProber(1024, func(context.Context, string) error {
					if time.Now().Before(ends) {
						return &net.OpError{Op: "dial", Err: shortage}
					}
					return syscall.ECONNREFUSED
				})

				var results []Probed
				for _, check := range []int{marathoncore.Readiness, 0} {
					q := Probe{Check: check, Host: "host", Protocol: protocol, Timeout: time.Second}
					p.run(t.Context(), q, func(result Probed) { results = append(results, result) })
				}
				require.Len(t, results, 1)
				require.Contains(t, results[0].Cause, "refused")
			})
		}
	}
}
