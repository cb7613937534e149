package mpi

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"math/big"
	"net"
	"syscall"
	"time"
)

const (
	// handshakeTimeout is how long a connection may take to prove that it has the key.
	handshakeTimeout = 30 * time.Second
	// maxTraffic bounds what is read from one link. A daemon's command line is the longest message.
	maxTraffic = 4 << 20
)

// The messages of a link, in their order.
type (
	// A hello goes to the leader.
	hello struct{ Rank int }
	// An order starts a member's daemon.
	order struct {
		Command string // for sh -c; empty if mpirun has ended without asking for the daemon
		Leader  net.IP // the leader's address in the job's network
	}
	// A goodbye says that mpirun has ended.
	goodbye struct{}
)

// A link is an authenticated connection between the leader and another member.
type link struct {
	*tls.Conn
	in *json.Decoder
}

func newLink(conn *tls.Conn) *link {
	return &link{conn, json.NewDecoder(io.LimitReader(conn, maxTraffic))}
}

func (l *link) send(message any) error    { return json.NewEncoder(l).Encode(message) }
func (l *link) receive(message any) error { return l.in.Decode(message) }

func (l *link) localIP() net.IP {
	address, _ := l.LocalAddr().(*net.TCPAddr)
	return address.IP
}

func (m *member) tlsConfig() (*tls.Config, error) { return TLSConfig(m.key) }

// TLSConfig derives one key pair from a group's key, and accepts only peers that have the same.
func TLSConfig(key string) (*tls.Config, error) {
	seed := sha256.Sum256([]byte(key))
	private := ed25519.NewKeyFromSeed(seed[:])
	public, _ := private.Public().(ed25519.PublicKey)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // there is no CA: VerifyConnection pins the key
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 || !public.Equal(s.PeerCertificates[0].PublicKey) {
				return errors.New("the peer does not have this job's key")
			}
			return nil
		},
	}, nil
}

// keepAlive detects a dead host. The peer's kernel answers, so a busy rank is not taken for dead.
func (m *member) keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: m.silence / 4, Interval: m.silence / 4, Count: 3}
}

// lost says why a link to a member has broken.
func (m *member) lost(rank int, err error) error {
	why := "its task has ended"
	if timeout := net.Error(nil); errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) {
		why = "its host has not answered for " + m.silence.String()
	}
	return errors.New("lost " + m.name(rank) + ": " + why + "; the job ends")
}
