package replica

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/silence"
)

// Path is the route that replicas call on a master's port.
const Path = "/ca/replica"

const (
	proofHeader   = "Meros-Replica-Proof"
	refusedHeader = "Meros-Replica-Refused"
	exporterLabel = "EXPORTER-meros-replica"
	// Each side has its own proof, so that one cannot be sent back as the other.
	clientSide, serverSide = "client", "server"

	callTimeout = 10 * time.Second
	maxRequest  = 8 << 10
	maxAnswer   = 1 << 20
)

var (
	// ErrOtherSecret means that the two sides share no secret.
	ErrOtherSecret = errors.New("has a different secret")
	// ErrMismatch means that something answers which is not the expected replica.
	ErrMismatch = errors.New("is not a replica of this cluster")
)

// A Request asks for a replica's Status and, with a CSR, for credentials. It is a wire format.
type Request struct {
	From string `json:"from"`
	Node string `json:"node,omitempty"` // the sender's Raft ID
	CSR  []byte `json:"csr,omitempty"`
}

// A Status answers a Request. It is a wire format.
type Status struct {
	Address string   `json:"address"`
	Cluster string   `json:"cluster"`
	Names   []string `json:"names"`

	// A replica without credentials states its own request, and the founder that has its promise.
	Node     string `json:"node,omitempty"`
	CSR      []byte `json:"csr,omitempty"`
	Promised string `json:"promised,omitempty"`
	// AwaitsRestore is Applicant.AwaitsRestore.
	AwaitsRestore bool `json:"awaits_restore,omitempty"`

	// Member means that the replica has credentials. It answers a CSR with Credentials or a Refusal.
	Member      bool         `json:"member,omitempty"`
	Credentials *ca.Response `json:"credentials,omitempty"`
	Seed        *ca.Seed     `json:"seed,omitempty"`
	Refusal     string       `json:"refusal,omitempty"`
	Barred      bool         `json:"barred,omitempty"` // the refusal lasts until an operator acts
}

// A Group is one replica's way to the others.
type Group struct {
	ca.Replicas
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Others returns the names without this replica's.
func (g Group) Others() []string {
	return slices.DeleteFunc(slices.Clone(g.Names), func(name string) bool { return name == g.Self })
}

// proofs returns a MAC of the TLS session under each secret. That is channel binding (RFC 5705): a
// relay has a different session with each side, so it can pass no proof on.
func (g Group) proofs(session *tls.ConnectionState, side string) (proofs []string) {
	if session == nil || session.Version < tls.VersionTLS13 {
		return nil
	}
	binding, err := session.ExportKeyingMaterial(exporterLabel, []byte(side), sha256.Size)
	if err != nil {
		return nil
	}
	for _, secret := range g.Secrets {
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write(binding)
		proofs = append(proofs, hex.EncodeToString(mac.Sum(nil)))
	}
	return proofs
}

func (g Group) verify(session *tls.ConnectionState, side string, header http.Header) bool {
	for _, want := range g.proofs(session, side) {
		for _, got := range header.Values(proofHeader) {
			if hmac.Equal([]byte(got), []byte(want)) {
				return true
			}
		}
	}
	return false
}

// Ask calls the replica with that name. An error reads as the end of a sentence about the name.
func (g Group) Ask(ctx context.Context, name string, in Request) (Status, error) {
	ctx, cancel := silence.Limit(ctx, callTimeout)
	defer cancel()
	nc, err := g.Dial(ctx, name)
	if err != nil {
		return Status{}, fmt.Errorf("does not answer: %w", err)
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	// The proof authenticates the server, which may have no certificate of the cluster yet.
	conn := tls.Client(nc, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true})
	answer, err := g.send(conn, name, in)
	if err != nil {
		return Status{}, fmt.Errorf("does not answer over TLS: %w", err)
	}
	defer answer.Body.Close()
	switch {
	case answer.Header.Get(refusedHeader) != "":
		return Status{}, ErrOtherSecret
	case !g.verify(new(conn.ConnectionState()), serverSide, answer.Header):
		return Status{}, fmt.Errorf("%w: it runs without the secret (status %d)", ErrMismatch, answer.StatusCode)
	}
	var status Status
	if err := json.NewDecoder(answer.Body).Decode(&status); err != nil {
		return Status{}, fmt.Errorf("sent an incomplete answer: %w", err)
	}
	if status.Address != name || status.Cluster != g.Cluster {
		return Status{}, fmt.Errorf("%w: it is %.200q of cluster %.200q", ErrMismatch, status.Address, status.Cluster)
	}
	return status, nil
}

func (g Group) send(conn *tls.Conn, name string, in Request) (*http.Response, error) {
	if err := conn.Handshake(); err != nil {
		return nil, err
	}
	in.From = g.Self
	body, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequest(http.MethodPost, "https://"+name+Path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Close = true
	r.Header[proofHeader] = g.proofs(new(conn.ConnectionState()), clientSide)
	if err := r.Write(conn); err != nil {
		return nil, err
	}
	return http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), r)
}

// Handler serves Path. It calls answer only for a caller that knows a secret, and refused for any
// other that claims a listed name.
func (g Group) Handler(answer func(*http.Request, Request) Status, refused func(r *http.Request, name string)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in Request
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&in)
		if err != nil || !g.verify(r.TLS, clientSide, r.Header) {
			if slices.Contains(g.Names, in.From) {
				refused(r, in.From)
			}
			w.Header().Set(refusedHeader, "secret")
			http.Error(w, "the replicas' secret is required", http.StatusUnauthorized)
			return
		}
		status := answer(r, in)
		status.Address, status.Cluster, status.Names = g.Self, g.Cluster, g.Names
		w.Header()[proofHeader] = g.proofs(r.TLS, serverSide)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(status) // the caller asks again
	})
}

// CheckList returns an error, worded like those of Ask, if another replica has other names.
func (g Group) CheckList(other Status) error {
	if slices.Equal(other.Names, g.Names) {
		return nil
	}
	return fmt.Errorf("has a different list of masters, or another order: %.1000s", strings.Join(other.Names, ","))
}
