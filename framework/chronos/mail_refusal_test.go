package chronos

import (
	"log/slog"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// refusingServer serves one SMTP client, and gives a reply to one of its commands.
func refusingServer(t *testing.T, command, reply string) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()

		client := textproto.NewConn(conn)
		_ = client.PrintfLine("220 here")
		for line, err := client.ReadLine(); err == nil && line != "QUIT"; line, err = client.ReadLine() {
			if strings.HasPrefix(line, command) {
				_ = client.PrintfLine("%s refused", reply)
			} else {
				_ = client.PrintfLine("250 ok")
			}
		}
	}()
	return listener.Addr().String()
}

func TestMail_BlamesServerOrOwner(t *testing.T) {
	for refusal, serverFails := range map[string]bool{"MAIL 550": true, "RCPT 550": false, "RCPT 530": true, "RCPT 554": true, "DATA 554": true} {
		command, reply, _ := strings.Cut(refusal, " ")
		o := newOutbox(Mail{Server: refusingServer(t, command, reply), From: "cron@example.org"}, slog.New(slog.DiscardHandler))
		d := delivery{notice: Notice{To: []string{"ann@example.org"}}, first: time.Now()}
		o.settle(d, o.send(t.Context(), d.notice))
		require.Equal(t, serverFails, !o.failingSince().IsZero(), refusal)

		o.add(Notice{})
		require.Empty(t, o.queue, "a job without an owner cannot end the problem")
	}
}
