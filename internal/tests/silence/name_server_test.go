//go:build integration && linux

package silence

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/meros-project/meros/framework/chronos"
)

// zones has the address of a name server for each name of the form HOST.ZONE.test.
var zones sync.Map

// dialNameServer takes the place of the host's name servers. Other names never get an answer, so
// every story in real time also shows that its nodes start and stop without one.
func dialNameServer(context.Context, string, string) (net.Conn, error) {
	resolver, conn := net.Pipe()
	go func() {
		defer conn.Close()
		var raw bytes.Buffer
		if query, err := readQuery(io.TeeReader(conn, &raw)); err == nil {
			labels := strings.Split(query.Questions[0].Name.String(), ".")
			if address, known := zones.Load(labels[1]); known {
				if server, err := net.Dial("tcp", address.(string)); err == nil {
					defer server.Close()
					_, _ = server.Write(raw.Bytes())
					go func() { _, _ = io.Copy(conn, server) }()
				}
			}
		}
		_, _ = io.Copy(io.Discard, conn)
	}()
	return resolver, nil
}

func readQuery(r io.Reader) (query dnsmessage.Message, _ error) {
	var length uint16
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return query, err
	}
	data := make([]byte, length)
	if _, err := io.ReadFull(r, data); err != nil {
		return query, err
	}
	err := query.Unpack(data)
	return query, err
}

// answerWithLoopback resolves every name to 127.0.0.1, until the listener is closed.
func answerWithLoopback(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		if query, err := readQuery(conn); err == nil {
			answer := dnsmessage.Message{Header: dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true}, Questions: query.Questions}
			if q := query.Questions[0]; q.Type == dnsmessage.TypeA {
				answer.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}}}
			}
			data, _ := answer.Pack() // its parts have been parsed
			_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(data))), data...))
		}
		_ = conn.Close()
	}
}

// A movingWebhook has a new name for each notice, so that no earlier answer will do.
type movingWebhook struct{ zone, port string }

func (h movingWebhook) Notify(ctx context.Context, n chronos.Notice) error {
	return chronos.Webhook{URL: fmt.Sprintf("http://%s.%s.test:%s", newName(), h.zone, h.port)}.Notify(ctx, n)
}

func silentNameServer(w *world) func() user {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(w, err)
	w.Cleanup(func() { _ = listener.Close() })
	go answerWithLoopback(listener)
	zone := newName()
	zones.Store(zone, w.behindProxy(listener.Addr().String()))

	var received inbox
	_, port, _ := strings.Cut(w.serveReally(&received), ":")
	return w.notifyingChronos(movingWebhook{zone, port}, &received)
}
