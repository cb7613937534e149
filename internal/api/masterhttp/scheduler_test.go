package masterhttp_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

// A link is the master's side of a stream, as the test plays it.
type link struct {
	sent   chan message.Message
	say    chan message.Message
	closed chan struct{}
	once   sync.Once
}

func newLink() *link {
	return &link{sent: make(chan message.Message, 100), say: make(chan message.Message, 100), closed: make(chan struct{})}
}

func (l *link) Send(envs ...message.Envelope) error {
	select {
	case <-l.closed:
		return net.ErrClosed
	default:
	}
	for _, e := range envs {
		l.sent <- e.Message
	}
	return nil
}

func (l *link) Receive(dst []message.Envelope) ([]message.Envelope, error) {
	select {
	case m := <-l.say:
		return append(dst, message.Envelope{Message: m}), nil
	case <-l.closed:
		return nil, io.EOF
	}
}

func (l *link) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// A client speaks to the scheduler API.
type client struct {
	t       *testing.T
	url     string
	headers map[string]string
}

func (c *client) post(body string, headers ...string) *http.Response {
	c.t.Helper()
	r, err := http.NewRequest("POST", c.url+masterhttp.SchedulerPath, strings.NewReader(body))
	require.NoError(c.t, err)
	r.Header.Set("Content-Type", "application/json")
	for k, v := range c.headers {
		r.Header.Set(k, v)
	}
	for i := 0; i < len(headers); i += 2 {
		if headers[i+1] == "" {
			r.Header.Del(headers[i])
		} else {
			r.Header.Set(headers[i], headers[i+1])
		}
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	require.NoError(c.t, err)
	return resp
}

// refused sends a call and returns status and text of the answer.
func (c *client) refused(body string, headers ...string) string {
	resp := c.post(body, headers...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(text)))
}

func event(t *testing.T, r *bufio.Reader) map[string]any {
	t.Helper()
	line, err := r.ReadString('\n')
	require.NoError(t, err)
	n, err := strconv.Atoi(strings.TrimSpace(line))
	require.NoError(t, err)
	body := make([]byte, n)
	_, err = io.ReadFull(r, body)
	require.NoError(t, err)
	var out map[string]any
	require.NoError(t, json.Unmarshal(body, &out))
	return out
}

const subscribe = `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"u","name":"n"}}}`

// An endingLink is closed for calls, while the handler of its stream has yet to notice.
type endingLink struct {
	*link
	ended atomic.Bool
}

func (l *endingLink) Send(envs ...message.Envelope) error {
	if l.ended.Load() {
		return net.ErrClosed
	}
	return l.link.Send(envs...)
}

// Once the state shows a framework as disconnected, its calls get Mesos' 403.
func TestScheduler_CallWhileTheStreamEnds(t *testing.T) {
	for want, disconnected := range map[string]bool{"403": true, "503": false} {
		cluster := aCluster(t)
		if disconnected {
			cluster.step(mastercore.Disconnected{Conn: 2})
		}
		l := &endingLink{link: newLink()}
		l.say <- &message.Subscribed{ID: "f-1", Heartbeat: time.Hour}
		s := source(cluster.core.View())
		s.Framework = func(*http.Request) (masterhttp.Link, string) { return l, "" }
		s.Principal = func(*http.Request) string { return "" }
		s.Address = func() string { return "10.0.0.1:5050" }
		server := httptest.NewServer(masterhttp.New(s))
		t.Cleanup(server.Close)
		c := &client{t: t, url: server.URL}
		stream := c.post(subscribe)
		t.Cleanup(func() { _ = stream.Body.Close() })

		l.ended.Store(true)
		answer := c.refused(`{"type":"REVIVE","framework_id":{"value":"f-1"}}`, "Mesos-Stream-Id", stream.Header.Get("Mesos-Stream-Id"))
		require.Equal(t, want, answer[:3], answer)
	}
}

func TestAFrameworkSpeaksHTTP(t *testing.T) {
	links := make(chan *link, 10)
	principal := "ops"
	s := source(aView(t))
	var observed atomic.Int32
	s.Problems.Answered = func(*offer.FrameworkID, message.Message) { observed.Add(1) }
	s.Framework = func(*http.Request) (masterhttp.Link, string) {
		l := newLink()
		links <- l
		return l, "ops"
	}
	s.Principal = func(*http.Request) string { return principal }
	s.Address = func() string { return "10.0.0.1:5050" }
	server := httptest.NewServer(masterhttp.New(s))
	defer server.Close()
	defer server.CloseClientConnections()
	c := &client{t: t, url: server.URL}

	begin := func() (*http.Response, *link, *bufio.Reader) {
		answers := make(chan *http.Response, 1)
		go func() { answers <- c.post(subscribe) }()
		l := <-links
		sub := (<-l.sent).(*message.Subscribe)
		require.Equal(t, "n", sub.Framework.Name)
		require.False(t, sub.Nonce.IsZero())
		l.say <- &message.Subscribed{ID: "f-1", Heartbeat: time.Hour}
		resp := <-answers
		require.Equal(t, http.StatusOK, resp.StatusCode)
		require.Equal(t, "application/json", resp.Header.Get("Content-Type"))
		r := bufio.NewReader(resp.Body)
		require.Equal(t, "SUBSCRIBED", event(t, r)["type"])
		require.Equal(t, "HEARTBEAT", event(t, r)["type"])
		return resp, l, r
	}
	resp, l, r := begin()
	stream := resp.Header.Get("Mesos-Stream-Id")
	require.Len(t, stream, 36)
	l.say <- &message.Heartbeat{}
	require.Equal(t, "HEARTBEAT", event(t, r)["type"])

	const kill = `{"type":"KILL","framework_id":{"value":"f-1"},"kill":{"task_id":{"value":"t"}}}`
	c.headers = map[string]string{"Mesos-Stream-Id": stream}
	require.Equal(t, "202 ", c.refused(kill))
	require.Equal(t, offer.TaskID("t"), (<-l.sent).(*message.KillTask).Task)
	require.Equal(t, "200 ", c.refused(`{"type":"UPDATE_FRAMEWORK","framework_id":{"value":"f-1"},"update_framework":{"framework_info":{"id":{"value":"f-1"},"user":"","name":"m","checkpoint":true}}}`))
	require.Equal(t, "m", (<-l.sent).(*message.UpdateFramework).Framework.Name)
	require.Equal(t, "202 ", c.refused(`{"type":"ACCEPT","framework_id":{"value":"f-1"},"accept":{"offer_ids":[{"value":"o"}],"operations":[{"type":"LAUNCH","launch":{"task_infos":[
		{"name":"t","task_id":{"value":"t"},"agent_id":{"value":"s"},"command":{"value":""}}]}}]}}`))
	require.Equal(t, "TASK_ERROR", event(t, r)["update"].(map[string]any)["status"].(map[string]any)["state"])
	require.EqualValues(t, 1, observed.Load(), "the master hears of the refusal too")
	require.Empty(t, (<-l.sent).(*message.Accept).Operations)

	for _, bad := range []struct {
		want, body string
		headers    []string
	}{
		{`400 Content-Type "": must be application/json or application/x-protobuf`, kill, []string{"Content-Type", ""}},
		{`415 Content-Type "text/plain": must be application/json or application/x-protobuf`, kill, []string{"Content-Type", "text/plain"}},
		{`400 type: is missing, or is not a call that this master supports`, `{"type":"DANCE"}`, nil},
		{`406 Accept "text/html": must allow application/json or application/x-protobuf`, subscribe, []string{"Accept", "text/html", "Mesos-Stream-Id", ""}},
		{`400 Mesos-Stream-Id: must not be set by a SUBSCRIBE, which makes a new one`, subscribe, nil},
		{`400 framework_id: is missing`, `{"type":"KILL"}`, nil},
		{`400 framework_id "f-2": is not subscribed at this master with the Mesos-Stream-Id "` + stream + `"`, strings.Replace(kill, "f-1", "f-2", 1), nil},
		{`400 framework_id "f-1": is not subscribed at this master with the Mesos-Stream-Id ""`, kill, []string{"Mesos-Stream-Id", ""}},
		{`400 kill: is missing`, `{"type":"KILL","framework_id":{"value":"f-1"}}`, nil},
		{`413 body: has more than 8388608 bytes`, strings.Repeat(" ", 9<<20), nil},
	} {
		require.Equal(t, bad.want, c.refused(bad.body, bad.headers...))
	}
	principal = "somebody"
	require.Equal(t, `400 framework_id "f-1": has subscribed as another principal`, c.refused(kill))
	principal = "ops"

	// It comes again, before the master has ended the first stream: both are there for a moment.
	c.headers = nil
	again, second, _ := begin()
	c.headers = map[string]string{"Mesos-Stream-Id": again.Header.Get("Mesos-Stream-Id")}
	require.Equal(t, "202 ", c.refused(kill))
	require.Equal(t, offer.TaskID("t"), (<-second.sent).(*message.KillTask).Task)
	l.say <- &message.Error{Message: "a newer one", Final: true}
	require.Equal(t, map[string]any{"type": "ERROR", "error": map[string]any{"message": "a newer one"}}, event(t, r))
	_ = l.Close()
	_, err := r.ReadByte()
	require.ErrorIs(t, err, io.EOF)

	// What it has asked for itself is no error.
	require.Equal(t, "202 ", c.refused(`{"type":"TEARDOWN","framework_id":{"value":"f-1"}}`))
	second.say <- &message.Error{Message: "framework f-1 was torn down", Final: true}
	rest, err := io.ReadAll(again.Body)
	require.NoError(t, err)
	require.NotContains(t, string(rest), "ERROR")
	require.Contains(t, c.refused(kill), "is not subscribed at this master")
}

// Its answers wait for it, not it for them: a client with one thread reads when it has said all.
func TestAClientThatReadsLaterIsNotHeldUp(t *testing.T) {
	s := source(aView(t))
	l := newLink()
	s.Framework = func(*http.Request) (masterhttp.Link, string) { return l, "" }
	s.Principal = func(*http.Request) string { return "" }
	s.Address = func() string { return "10.0.0.1:5050" }
	server := httptest.NewServer(masterhttp.New(s))
	defer server.Close()
	defer server.CloseClientConnections()
	c := &client{t: t, url: server.URL}
	l.say <- &message.Subscribed{ID: "f-1", Heartbeat: time.Hour}
	resp := c.post(subscribe)
	defer func() { _ = l.Close() }()
	c.headers = map[string]string{"Mesos-Stream-Id": resp.Header.Get("Mesos-Stream-Id")}
	require.IsType(t, &message.Subscribe{}, <-l.sent)
	long := strings.Repeat("x", 1<<20)
	for range 20 { // more than the sockets hold
		l.say <- &message.FromExecutor{Slave: "s", Executor: "e", Data: []byte(long)}
	}
	const bad = `{"type":"ACCEPT","framework_id":{"value":"f-1"},"accept":{"offer_ids":[{"value":"o"}],"operations":[{"type":"LAUNCH","launch":{"task_infos":[
		{"name":"t","task_id":{"value":"t"},"agent_id":{"value":"s"},"command":{"value":""}}]}}]}}`
	for taken := 0; ; taken++ {
		answer := c.refused(bad)
		if answer != "202 " {
			require.Equal(t, "503 this master cannot accept the call at the moment", answer)
			require.GreaterOrEqual(t, taken, 10)
			require.Empty(t, l.sent, "nothing of it is carried out")
			return
		}
		require.Empty(t, (<-l.sent).(*message.Accept).Operations)
		require.Less(t, taken, 1000)
	}
}

func TestAQuietStreamOutlivesTheServersTimeouts(t *testing.T) {
	const patience = time.Minute
	for _, http2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := source(aView(t))
			l := newLink()
			defer l.Close()
			s.Framework = func(*http.Request) (masterhttp.Link, string) { return l, "" }
			s.Address = func() string { return "10.0.0.1:5050" }

			network, protocols := memtransport.New(), new(http.Protocols)
			protocols.SetHTTP1(!http2)
			protocols.SetUnencryptedHTTP2(http2)
			ln, err := network.Listen(t.Context(), "localhost:1")
			require.NoError(t, err)
			server := &http.Server{Handler: masterhttp.New(s), Protocols: protocols, ReadTimeout: patience, WriteTimeout: patience}
			go server.Serve(ln)
			defer server.Close()
			way := &http.Transport{Protocols: protocols, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				return network.Dial(ctx, address)
			}}

			time.AfterFunc(2*patience, func() { l.say <- &message.Subscribed{ID: "f-1", Heartbeat: time.Hour} })
			resp, err := (&http.Client{Transport: way}).Post("http://localhost:1"+masterhttp.SchedulerPath, "application/json", strings.NewReader(subscribe))
			require.NoError(t, err)
			defer resp.Body.Close()
			require.Equal(t, http2, resp.ProtoMajor == 2)
			r := bufio.NewReader(resp.Body)
			require.Equal(t, "SUBSCRIBED", event(t, r)["type"])
			require.Equal(t, "HEARTBEAT", event(t, r)["type"], "one follows SUBSCRIBED at once")

			time.AfterFunc(2*patience, func() { l.say <- &message.Heartbeat{} })
			require.Equal(t, "HEARTBEAT", event(t, r)["type"])
		})
	}
}

func TestAStreamIsNotBegunByWhoDoesNotLead(t *testing.T) {
	s := source(aView(t))
	l := newLink()
	s.Framework = func(*http.Request) (masterhttp.Link, string) { return l, "" }
	leading := true
	s.Leading = func() bool { defer func() { leading = false }(); return leading } // it is deposed just then
	l.say <- &message.Leader{Known: true, Address: "m2:5050"}
	r := httptest.NewRequest("POST", masterhttp.SchedulerPath, strings.NewReader(subscribe))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	masterhttp.New(s).ServeHTTP(w, r)
	require.Equal(t, http.StatusTemporaryRedirect, w.Code)
	require.Equal(t, "http://m2:5050"+masterhttp.SchedulerPath, w.Header().Get("Location"))
	<-l.closed
}
