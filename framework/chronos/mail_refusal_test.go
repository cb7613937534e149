package chronos

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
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
			switch {
			case strings.HasPrefix(line, command):
				_ = client.PrintfLine("%s refused", reply)
			case line == "DATA":
				_ = client.PrintfLine("354 go on")
				_, _ = client.ReadDotBytes()
				_ = client.PrintfLine("250 taken")
			default:
				_ = client.PrintfLine("250 ok")
			}
		}
	}()
	return listener.Addr().String()
}

func TestMail_BlamesServerOrOwner(t *testing.T) {
	for refusal, serverFails := range map[string]bool{"MAIL 550": true, "RCPT 550": false, "RCPT 530": true, "RCPT 554": true, "DATA 554": true,
		"RCPT 550 5.1.1 unknown in relay recipient table": false, "RCPT 550 5.7.1 relaying denied": true, "RCPT 550 relay not permitted": true} {
		command, reply, _ := strings.Cut(refusal, " ")
		o := newOutbox(Mail{Server: refusingServer(t, command, reply), From: "cron@example.org"}, slog.New(slog.DiscardHandler))
		d := delivery{notice: Notice{To: []string{"ann@example.org"}}, first: time.Now()}
		o.settle(d, o.send(t.Context(), d.notice))
		require.Equal(t, serverFails, !o.failingSince().IsZero(), refusal)

		o.add(Notice{})
		require.Empty(t, o.queue, "a job without an owner cannot end the problem")
	}
}

func TestMail_BlamesTheOwnerIfTheServerRelaysForAnother(t *testing.T) {
	server := refusingServer(t, "RCPT TO:<bob@", "550 5.7.1")
	err := Mail{Server: server, From: "cron@example.org"}.Notify(t.Context(), Notice{To: []string{"bob@example.com", "ann@example.org"}})

	partial, ok := errors.AsType[*recipientsError](err)
	require.True(t, ok, err)
	require.Equal(t, "bob@example.com", partial.refused)
	require.False(t, partial.serverFailed)
}

func TestMail_PrefersPlainThenLogin(t *testing.T) {
	source := httptest.NewTLSServer(nil)
	source.Close()
	for offered, want := range map[string]string{"CRAM-MD5 NTLM LOGIN PLAIN": "PLAIN", "NTLM CRAM-MD5 LOGIN": "LOGIN", "CRAM-MD5": "CRAM-MD5"} {
		listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: source.TLS.Certificates})
		require.NoError(t, err)
		m := Mail{Server: listener.Addr().String(), From: "cron@example.org", User: "cron", Password: "secret",
			ImplicitTLS: true, TLS: &tls.Config{InsecureSkipVerify: true}}
		require.Equal(t, want, mechanismOf(t, m, listener, offered), offered)
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	m := Mail{Server: listener.Addr().String(), From: "cron@example.org", User: "cron", Password: "secret"}
	require.Empty(t, mechanismOf(t, m, listener, "PLAIN LOGIN"), "a login needs TLS")
}

// mechanismOf returns the mechanism with which m tries to log in to a server that refuses all.
func mechanismOf(t *testing.T, m Mail, listener net.Listener, offered string) string {
	defer listener.Close()
	chosen := make(chan string, 1)
	go func() {
		defer close(chosen)
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()

		client := textproto.NewConn(conn)
		_ = client.PrintfLine("220 here")
		_, _ = client.ReadLine()
		_ = client.PrintfLine("250-here\r\n250 AUTH %s", offered)
		_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
		if line, _ := client.ReadLine(); strings.HasPrefix(line, "AUTH ") {
			chosen <- strings.Fields(line)[1]
		}
	}()
	require.Error(t, m.Notify(t.Context(), Notice{To: []string{"ann@example.org"}}))
	return <-chosen
}
