package masterhttp_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Some clients parse exactly one event from each HTTP chunk, whatever its size.
func TestScheduler_OneEventPerChunk(t *testing.T) {
	l := newLink()
	l.say <- &message.Subscribed{ID: "f-1", Heartbeat: time.Hour}
	l.say <- &message.Update{Status: &offer.Status{TaskID: "t", State: offer.Running, Data: make([]byte, 300<<10),
		Labels: []resource.Label{{Key: "wallTime", Value: "3"}}}}
	s := source(aView(t))
	s.Framework = func(*http.Request) (masterhttp.Link, string) { return l, "" }
	server := httptest.NewServer(masterhttp.New(s))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		masterhttp.SchedulerPath, len(subscribe), subscribe)

	r := textproto.NewReader(bufio.NewReader(conn))
	status, err := r.ReadLine()
	require.NoError(t, err)
	require.Equal(t, "HTTP/1.1 200 OK", status)
	_, err = r.ReadMIMEHeader()
	require.NoError(t, err)
	for _, want := range []string{`"type":"SUBSCRIBED"`, `"type":"HEARTBEAT"`, `"labels":[{"key":"wallTime","value":"3"}]`} {
		line, err := r.ReadLine()
		require.NoError(t, err)
		size, err := strconv.ParseInt(line, 16, 32)
		require.NoError(t, err)
		chunk := make([]byte, size+2)
		_, err = io.ReadFull(r.R, chunk)
		require.NoError(t, err)
		length, record, _ := strings.Cut(string(chunk[:size]), "\n")
		require.Equal(t, length, strconv.Itoa(len(record)))
		require.Contains(t, record, want)
	}
}
