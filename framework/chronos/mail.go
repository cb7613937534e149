package chronos

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"

	"github.com/wneessen/go-mail"
)

// Mail is a Notifier that mails a job's owners over SMTP. It skips jobs without an owner.
type Mail struct {
	Server         string // host:port
	From           string
	User, Password string // empty means no authentication
	TLS            *tls.Config
	// ImplicitTLS uses TLS from the first byte, as on port 465. Otherwise STARTTLS is used if the
	// server supports it, and is required for authentication.
	ImplicitTLS bool
}

// Notify implements Notifier.
func (m Mail) Notify(ctx context.Context, n Notice) error {
	if len(n.To) == 0 {
		return nil
	}
	host, text, err := net.SplitHostPort(m.Server)
	if err != nil {
		return fmt.Errorf("chronos: Mail.Server %q: must be host:port: %w", m.Server, err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return fmt.Errorf("chronos: Mail.Server %q: must be host:port: %w", m.Server, err)
	}
	opts := []mail.Option{mail.WithPort(port), mail.WithTLSPolicy(mail.TLSOpportunistic)}
	if m.User != "" {
		opts = append(opts, mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover), mail.WithUsername(m.User), mail.WithPassword(m.Password), mail.WithTLSPolicy(mail.TLSMandatory))
	}
	if m.ImplicitTLS {
		opts = append(opts, mail.WithSSL())
	}
	if m.TLS != nil {
		opts = append(opts, mail.WithTLSConfig(m.TLS))
	}
	client, err := mail.NewClient(host, opts...)
	if err != nil {
		return err
	}
	message := mail.NewMsg()
	if err := message.From(m.From); err != nil {
		return err
	}
	if err := message.To(n.To...); err != nil {
		return err
	}
	message.Subject(n.Subject)
	message.SetBodyString(mail.TypeTextPlain, n.Message+"\n")
	return client.DialAndSendWithContext(ctx, message)
}
