package master_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
)

// forwarding is three masters that let every caller do everything.
type forwarding struct {
	*trio
	leader, follower int
	readsLate        atomic.Bool // masters are slow to read from the connections that they dial from now on
	dials            atomic.Int64
}

type lateNetwork struct {
	master.Network
	on    *atomic.Bool
	dials *atomic.Int64
}

func (n lateNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	n.dials.Add(1)
	conn, err := n.Network.Dial(ctx, address)
	if err != nil || !n.on.Load() {
		return conn, err
	}
	return lateReader{conn}, nil
}

type lateReader struct{ net.Conn }

func (c lateReader) Read(p []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return c.Conn.Read(p)
}

// withForwarding lets the leader spend delay on the first request.
func withForwarding(t *testing.T, delay time.Duration, play func(*testing.T, *forwarding)) {
	synctest.Test(t, func(t *testing.T) {
		c := &forwarding{trio: newTrio(t)}
		var delayed atomic.Bool
		c.NewMaster = func(i int, cfg master.Config) (*master.Master, error) {
			cfg.Network = lateNetwork{cfg.Network, &c.readsLate, &c.dials}
			cfg.Authenticator = access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
				return access.Principal{Name: "alice"}, nil
			})
			cfg.Authorizer = access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error {
				if _, leads := c.Masters[i].Leading(); leads && !delayed.Swap(true) {
					time.Sleep(delay)
				}
				return nil
			})
			return master.New(cfg)
		}
		c.StartAll()
		defer time.Sleep(time.Minute) // for connections across a cut
		defer c.StopAll()
		c.leader = c.Leader()
		c.follower = (c.leader + 1) % len(c.Masters)
		time.Sleep(5 * time.Second)
		play(t, c)
	})
}

// ask sends a request such as "GET /state" to the follower's own port. Headers are names and values.
func (c *forwarding) ask(request, body string, headers ...string) *http.Response {
	return c.askThrough(c.wayTo(c.follower), request, body, headers...)
}

func (c *forwarding) wayTo(i int) http.RoundTripper {
	return httpclient.Transport(httpclient.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return transport.Dialer{Network: c.network.From("client")}.Dial(ctx, c.Peers[i].Address, transport.HTTP)
	}})
}

func (c *forwarding) askThrough(way http.RoundTripper, request, body string, headers ...string) *http.Response {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Hour)
	c.t.Cleanup(cancel)
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
	require.NoError(c.t, err)
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if r.Header.Get("Transfer-Encoding") == "chunked" {
		r.ContentLength = -1
	}

	resp, err := way.RoundTrip(r)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

func TestForward_WhichRequests(t *testing.T) {
	t.Parallel()
	withForwarding(t, 0, func(t *testing.T, c *forwarding) {
		for _, tc := range []struct {
			request string
			headers []string
			status  int
		}{
			{"GET /slaves", []string{"Authorization", "Bearer x"}, 200},
			{"GET /slaves", []string{"Authorization", "bearer x"}, 200},
			{"GET /slaves", []string{httpclient.ForwardHeader, "true"}, 200},
			{"GET /slaves", nil, 307},
			{"GET /slaves", []string{"Authorization", "Basic eDp5"}, 307},
			{"GET /redirect", []string{"Authorization", "Bearer x"}, 307},
			{"POST /api/v1/scheduler", []string{"Authorization", "Bearer x"}, 307},
			// Released versions of package client send this. They notice a hung leader only if they talk to it.
			{"GET /slaves", []string{"Authorization", "Bearer x", "Accept", "application/json, */*"}, 307},
		} {
			resp := c.ask(tc.request, "", tc.headers...)
			assert.Equal(t, tc.status, resp.StatusCode, "%s %q", tc.request, tc.headers)
			assert.False(t, httpclient.IsMarkedStream(resp.Header), "only streams turn a proxy's buffer off")
		}
	})
}

func TestForward_OnlyReadsShareAConnection(t *testing.T) {
	t.Parallel()
	withForwarding(t, 0, func(t *testing.T, c *forwarding) {
		const change = `{"verb": "weight", "role": "a", "weight": 2}`
		dials := func(request, body string) int64 {
			before := c.dials.Load()
			for range 20 {
				resp := c.ask(request, body, httpclient.ForwardHeader, "true")
				_, err := io.Copy(io.Discard, resp.Body)
				require.NoError(t, err)
				require.Equal(t, http.StatusOK, resp.StatusCode)
				synctest.Wait()
			}
			return c.dials.Load() - before
		}
		assert.Less(t, dials("GET /weights", ""), int64(5), "the masters may dial each other too")
		assert.GreaterOrEqual(t, dials("POST /operate", change), int64(20))

		c.CutOff(c.leader) // the kept connection is dead now, and the follower cannot know
		var asking sync.WaitGroup
		for request, body := range map[string]string{"POST /operate": change, "GET /weights": ""} {
			asking.Go(func() {
				assert.Equal(t, http.StatusServiceUnavailable, c.ask(request, body, httpclient.ForwardHeader, "true").StatusCode, request)
			})
		}
		asking.Wait()
	})
}

// The leader drains no body whose sender awaits 100 Continue, so the follower must await it too.
func TestForward_LeaderDecidesWhetherToContinue(t *testing.T) {
	t.Parallel()
	withForwarding(t, 0, func(t *testing.T, c *forwarding) {
		const body = `{"verb": "weight", "role": "a", "weight": 2}`
		statuses := func(request string) (all []int) {
			conn, err := transport.Dialer{Network: c.network.From("client")}.Dial(t.Context(), c.Peers[c.follower].Address, transport.HTTP)
			require.NoError(t, err)
			defer conn.Close()
			_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer x\r\nExpect: 100-continue\r\n"+
				"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n", request, len(body))
			require.NoError(t, err)

			for answers := bufio.NewReader(conn); ; {
				resp, err := http.ReadResponse(answers, nil)
				require.NoError(t, err)
				all = append(all, resp.StatusCode)
				if resp.StatusCode != http.StatusContinue {
					return slices.Compact(all) // both masters may say 100
				}
				if len(all) == 1 {
					_, err = io.WriteString(conn, body)
					require.NoError(t, err)
				}
			}
		}
		assert.Equal(t, []int{100, 200}, statuses("POST /operate"))
		assert.Equal(t, []int{501}, statuses("PUT /filestore/sha256/"+strings.Repeat("0", 64)), "this cluster has no file store")
	})
}

func TestForward_OversizedBodyGetsTheLeadersAnswer(t *testing.T) {
	t.Parallel()
	withForwarding(t, 0, func(t *testing.T, c *forwarding) {
		for _, tc := range []struct {
			request      string
			size, status int
		}{
			{"POST /operate", 70_000, 400},
			{"POST /api/v1", 70_000, 413},
			{"POST /api/v1", 1 << 20, 413},
			{"POST /machine/down", 70_000, 413},
			{"POST /members", 70_000, 400},
			{"PUT /pools/a", 140_000, 400},
			{"PUT /secrets/a", 140_000, 413},
			{"PUT /access/policy", access.MaxPolicyBytes, 413},
			{"GET /slaves", 70_000, 200},
		} {
			body := `{"value": "` + strings.Repeat("0", tc.size) + `"}`
			answer := func(i int, encoding string) string {
				resp := c.askThrough(c.wayTo(i), tc.request, body, "Authorization", "Bearer x", "Transfer-Encoding", encoding)
				assert.Equal(t, tc.status, resp.StatusCode, "%s at master %d", tc.request, i)
				assert.Empty(t, resp.Header.Get(doubt.Header), tc.request)
				text, err := io.ReadAll(resp.Body)
				require.NoError(t, err)
				return string(text)
			}
			for _, encoding := range []string{"", "chunked"} {
				assert.Equal(t, answer(c.leader, encoding), answer(c.follower, encoding), "%s %s", tc.request, encoding)
			}
		}
	})
}

type endlessSpaces struct{}

func (endlessSpaces) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = ' '
	}
	return len(p), nil
}

// No master drains a body of unknown length. The follower is still writing when the leader answers.
func TestForward_EndlessBodyGetsTheLeadersAnswer(t *testing.T) {
	t.Parallel()
	withForwarding(t, 0, func(t *testing.T, c *forwarding) {
		c.readsLate.Store(true)
		for _, tc := range []struct {
			method, path, contentType string
			status                    int
		}{
			{"POST", "/api/v1", "application/json", 413},
			{"POST", "/api/v1", "text/plain", 415},
			{"POST", "/operate", "application/json", 400},
			{"PUT", "/access/policy?version=1;", "application/json", 400},
		} {
			for _, expect := range []string{"", "100-continue"} {
				answer := func(i int) string {
					r, err := http.NewRequestWithContext(t.Context(), tc.method, "http://localhost"+tc.path, endlessSpaces{})
					require.NoError(t, err)
					r.Header.Set("Authorization", "Bearer x")
					r.Header.Set("Content-Type", tc.contentType)
					if expect != "" {
						r.Header.Set("Expect", expect)
					}

					resp, err := c.wayTo(i).RoundTrip(r)
					require.NoError(t, err)
					defer resp.Body.Close()

					assert.Equal(t, tc.status, resp.StatusCode, "%s at master %d, Expect %q", tc.path, i, expect)
					assert.Empty(t, resp.Header.Get(doubt.Header), tc.path)
					text, err := io.ReadAll(resp.Body)
					require.NoError(t, err)
					return string(text)
				}
				assert.Equal(t, answer(c.leader), answer(c.follower), "%s, Expect %q", tc.path, expect)
			}
		}
	})
}

func TestForward_LongPollOverHTTP2(t *testing.T) {
	t.Parallel()
	withForwarding(t, 20*time.Second, func(t *testing.T, c *forwarding) {
		protocols := new(http.Protocols)
		protocols.SetUnencryptedHTTP2(true)
		ln, err := c.network.Listen(t.Context(), "mounted:80")
		require.NoError(t, err)
		server := &http.Server{Handler: c.Masters[c.follower].Handler(), Protocols: protocols, WriteTimeout: 5 * time.Second}
		go server.Serve(ln)
		defer server.Close()

		way := &http.Transport{Protocols: protocols, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.network.Dial(ctx, "mounted:80")
		}}
		assert.Equal(t, 200, c.askThrough(way, "GET /slaves", "", "Authorization", "Bearer x").StatusCode)
	})
}

func TestForward_EndsWhenASilentLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	t.Run("Request", func(t *testing.T) {
		withForwarding(t, 20*time.Second, func(t *testing.T, c *forwarding) {
			time.AfterFunc(time.Second, func() { c.CutOff(c.leader) })
			resp := c.ask("POST /operate", `{"verb": "weight", "role": "a", "weight": 2}`, "Authorization", "Bearer x")
			assert.Equal(t, 502, resp.StatusCode)
			assert.NotEmpty(t, resp.Header.Get(doubt.Header))
		})
	})
	t.Run("Stream", func(t *testing.T) {
		withForwarding(t, 0, func(t *testing.T, c *forwarding) {
			resp := c.ask("POST /api/v1", `{"type": "SUBSCRIBE"}`, "Authorization", "Bearer x")
			require.Equal(t, 200, resp.StatusCode)
			assert.True(t, httpclient.IsMarkedStream(resp.Header))

			cut := time.AfterFunc(5*time.Minute, func() { c.CutOff(c.leader) })
			_, err := io.Copy(io.Discard, resp.Body)
			assert.False(t, cut.Stop(), "the stream has ended although its leader led")
			assert.ErrorIs(t, err, io.ErrUnexpectedEOF)
		})
	})
}

func TestForward_AuditHasTheCallersAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		from := func(sender, claimed string) string {
			s.audited()
			s.ask(sender, "POST /operate", `{"verb": "weight", "role": "a", "weight": 2}`, func(r *http.Request) {
				r.Header.Set("Authorization", "Bearer "+s.tokens["viewer-token"])
				r.Header.Set("Meros-Forwarded-By", "m:2")
				r.Header.Set("X-Forwarded-For", claimed)
			})
			records := s.audited()
			require.Len(t, records, 1)
			return records[0].From
		}
		assert.Equal(t, "192.0.2.7:0", from("master", "192.0.2.7"))
		assert.Equal(t, "[2001:db8::7]:0", from("master", "2001:db8::7"))
		assert.NotContains(t, from("master", "127.0.0.1"), "127.0.0.1", "that is the follower's loopback, not the leader's")
		assert.NotContains(t, from("master", "nonsense"), "nonsense")
		assert.NotContains(t, from("admin", "192.0.2.7"), "192.0.2.7")
		assert.NotContains(t, from("anonymous", "192.0.2.7"), "192.0.2.7")
	})
}
