package chronos

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"strconv"
	"time"

	"github.com/wneessen/go-mail"

	"github.com/meros-project/meros/internal/base/plain"
)

// mailTimeout bounds the greeting, the login, and each whole message. A server that confirms a
// message later than this gets it again with every retry.
const mailTimeout = 30 * time.Second

// Mail is a Notifier that mails a job's owners over SMTP. It skips jobs without an owner.
type Mail struct {
	Server         string // host:port
	From           string
	User, Password string      // empty means no authentication
	TLS            *tls.Config // nil trusts the system's CAs
	// ImplicitTLS uses TLS from the first byte, as on port 465. Otherwise STARTTLS is used if the
	// server supports it, and is required for authentication.
	ImplicitTLS bool
}

// Notify implements Notifier. Each owner gets a message of their own, so that an address that the
// server refuses does not cost the others theirs.
func (m Mail) Notify(ctx context.Context, n Notice) error {
	if len(n.To) == 0 {
		return nil
	}

	// The library heeds ctx only until it has connected, and then has its own timeout. A delivery
	// that passes the deadline is waited for, because a retry beside it would send the mail twice.
	m, n = plain.Clone(m), plain.Clone(n)
	delivered := make(chan error, 1)
	go func() { delivered <- m.deliver(ctx, n) }()
	select {
	case err := <-delivered:
		return err
	case <-ctx.Done():
	}

	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return <-delivered
}

func (m Mail) deliver(ctx context.Context, n Notice) error {
	client, err := m.newClient()
	if err != nil {
		return err
	}
	if err := client.DialWithContext(ctx); err != nil {
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
			return fmt.Errorf("%w; trust the server with --mail-ca, --mail-insecure or Mail.TLS", err)
		}
		if reply, ok := errors.AsType[*textproto.Error](err); ok && reply.Code >= 500 {
			return err
		}
		return &temporaryError{err, n.To}
	}
	defer client.Close()
	var failures []error
	var deferred []string
	for _, to := range n.To {
		err := m.send(client, n, to)
		if err == nil {
			continue
		}
		failures = append(failures, fmt.Errorf("mail to %.100q: %w", to, err))
		// An error without a reply code means that the connection broke.
		if refusal, ok := errors.AsType[*mail.SendError](err); ok && refusal.ErrorCode() < 500 {
			deferred = append(deferred, to)
		}
	}
	if len(deferred) > 0 {
		return &temporaryError{errors.Join(failures...), deferred}
	}
	return errors.Join(failures...)
}

func (m Mail) send(client *mail.Client, n Notice, to string) error {
	message := mail.NewMsg()
	if err := message.From(m.From); err != nil {
		return err
	}
	if err := message.To(to); err != nil {
		return err
	}
	message.Subject(n.Subject)
	message.SetBodyString(mail.TypeTextPlain, n.Message+"\n")
	if err := client.Send(message); err != nil && !message.IsDelivered() {
		return err
	}
	return nil
}

func (m Mail) newClient() (*mail.Client, error) {
	host, text, err := net.SplitHostPort(m.Server)
	if err != nil {
		return nil, fmt.Errorf("chronos: Mail.Server %q: must be host:port: %w", m.Server, err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return nil, fmt.Errorf("chronos: Mail.Server %q: must be host:port: %w", m.Server, err)
	}
	opts := []mail.Option{mail.WithPort(port), mail.WithTimeout(mailTimeout), mail.WithTLSPolicy(mail.TLSOpportunistic)}
	if m.User != "" {
		opts = append(opts, mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover), mail.WithUsername(m.User), mail.WithPassword(m.Password), mail.WithTLSPolicy(mail.TLSMandatory))
	}
	if m.ImplicitTLS {
		opts = append(opts, mail.WithSSL())
	}
	if m.TLS != nil {
		config := m.TLS.Clone()
		config.ServerName = cmp.Or(config.ServerName, host)
		opts = append(opts, mail.WithTLSConfig(config))
	}
	return mail.NewClient(host, opts...)
}
