package ca

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// The files of a credentials directory. Certificate and key share a file, so that one rename replaces
// both. That file is written last, and marks the directory as complete.
const (
	CAFile       = "ca.pem"
	IdentityFile = "identity.pem"
	stateFile    = "state.json"

	stateFormat = 1
)

// stored is the content of stateFile.
type stored struct {
	Format int   `json:"format"`
	State  State `json:"state"`
	// Contacts are the masters that the join token named.
	Contacts []string `json:"contacts,omitempty"`
	// Seal is on masters only.
	Seal Seal `json:"seal,omitempty"`
	// Seed is on the first master, until the registry has it.
	Seed *Seed `json:"seed,omitempty"`
	// Joined means admitted by a token, and Member that such a master has been given its vote.
	Joined bool `json:"joined,omitempty"`
	Member bool `json:"member,omitempty"`
	// Refused means that the masters last answered the certificate with 401.
	Refused bool `json:"refused,omitempty"`
	// Revoked means that they gave a revocation as the reason.
	Revoked bool `json:"revoked,omitempty"`
	// Token is the ID of the join token that admitted the node. It is empty in the files of earlier
	// releases.
	Token string `json:"token,omitempty"`
}

// A Seed is what a new cluster's first leader writes to the registry, besides the State.
type Seed struct {
	Founder Holder           `json:"founder"`
	Grants  map[string]Grant `json:"grants"`
	// Peers is the first Raft configuration of replicas, and Others are their records. Each of them has
	// the seed, because any may be the first leader.
	Peers  []election.Peer `json:"peers,omitempty"`
	Others []Holder        `json:"others,omitempty"`
}

// Exists reports whether dir holds credentials.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, IdentityFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Open reads a credentials directory. It writes nothing.
func Open(dir string, log *slog.Logger) (*Identity, error) {
	var m material
	if err := readState(filepath.Join(dir, stateFile), &m.stored); err != nil {
		return nil, err
	}
	if m.stored.Format != stateFormat {
		return nil, fmt.Errorf("%s: has format %d (allowed: %d)", filepath.Join(dir, stateFile), m.stored.Format, stateFormat)
	}
	path := filepath.Join(dir, IdentityFile)
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if m.cert, err = tls.X509KeyPair(text, text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if m.roots, err = m.stored.State.Authorities(); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, stateFile), err)
	}
	m.previous = readPrevious(dir, m.cert.Leaf)
	id := newIdentity(log)
	id.dir = dir
	id.warnIfReadable(path)
	id.publish(m, nil) // there are no connections yet
	return id, nil
}

// Found creates an authority in dir, with a certificate for its first master and the given tokens.
// Permitted are its name constraints: DNS domains and CIDR ranges.
func Found(dir string, founder Subject, address string, grants map[string]Grant, permitted ...string) (State, error) {
	now, seal := time.Now(), NewSeal()
	state, err := State{Masters: []string{address}}.rotate(seal, now, permitted)
	if err == nil {
		err = state.Permits(founder.Hosts)
	}
	if err != nil {
		return state, err
	}
	founder.ID = randomHex(idBytes)
	cert, holder, err := selfSign(state, seal, founder, now)
	if err != nil {
		return state, err
	}
	holder.Address = address
	return state, create(dir, stored{State: state, Seal: seal, Seed: &Seed{Founder: holder, Grants: grants}}, cert)
}

func selfSign(state State, seal Seal, subject Subject, now time.Time) (tls.Certificate, Holder, error) {
	key, err := newKey()
	if err != nil {
		return tls.Certificate{}, Holder{}, err
	}
	chain, holder, err := state.Issue(seal, subject, key.Public(), now)
	if err != nil {
		return tls.Certificate{}, holder, err
	}
	cert, err := pair(chain, key)
	return cert, holder, err
}

func pair(chain [][]byte, key *ecdsa.PrivateKey) (tls.Certificate, error) {
	if len(chain) == 0 {
		return tls.Certificate{}, errors.New("no certificate was issued")
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err == nil && !key.PublicKey.Equal(leaf.PublicKey) {
		err = errors.New("the certificate is for another key")
	}
	return tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf}, err
}

func create(dir string, s stored, cert tls.Certificate) error {
	s.Format = stateFormat
	if err := writeState(dir, s); err != nil {
		return err
	}
	return writeCertificate(filepath.Join(dir, IdentityFile), cert)
}

func encodePEM(kind string, blocks ...[]byte) (text []byte) {
	for _, b := range blocks {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b})...)
	}
	return text
}

// readState is integrity.ReadJSON with room for MaxRevoked revocations.
func readState(path string, s *stored) error {
	content, err := readFile(path)
	if err != nil {
		return err
	}
	doc, _, err := integrity.UnsealJSON(path, content)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(doc, s); err != nil {
		return integrity.Damaged(path, "%v", err)
	}
	return nil
}

func writeState(dir string, s stored) error {
	text, err := integrity.MarshalJSON(s)
	if err == nil {
		err = makeDir(dir, 0o700)
	}
	if err == nil {
		err = datadir.WriteFile(filepath.Join(dir, CAFile), encodePEM("CERTIFICATE", s.State.Roots...))
	}
	if err == nil {
		err = datadir.WriteFile(filepath.Join(dir, stateFile), text)
	}
	return err
}

// makeDir gives missing parents mode 0711, whatever the umask: one may be a slave's work directory,
// through which tasks of other users reach their sandboxes.
func makeDir(dir string, mode fs.FileMode) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || filepath.Dir(dir) == dir {
		return err
	}
	if err := makeDir(filepath.Dir(dir), 0o711); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	return os.Chmod(dir, mode)
}

func writeCertificate(path string, cert tls.Certificate) error {
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return err
	}
	text := slices.Concat(encodePEM("CERTIFICATE", cert.Certificate...), encodePEM("PRIVATE KEY", key))
	return datadir.WriteFile(path, text)
}

// update changes the stored state if change reports true. The change takes effect even if it cannot
// be written: a full disk must not hold up a revocation.
func (id *Identity) update(change func(*stored) bool) error {
	var closing sync.WaitGroup
	defer closing.Wait()
	id.writing.Lock()
	defer id.writing.Unlock()
	m := *id.current.Load()
	if !change(&m.stored) {
		return nil
	}
	var err error
	if m.roots, err = m.stored.State.Authorities(); err != nil {
		return err
	}
	id.publish(m, &closing)
	return writeState(id.dir, m.stored)
}

// setCertificate is like update, for the certificate.
func (id *Identity) setCertificate(cert tls.Certificate) error {
	var closing sync.WaitGroup
	defer closing.Wait()
	id.writing.Lock()
	defer id.writing.Unlock()
	m := *id.current.Load()
	if !m.keepsPrevious(cert.Leaf) {
		m.previous = m.cert
		id.logUnsaved(writeCertificate(filepath.Join(id.dir, previousFile), m.previous))
	}
	m.cert = cert
	id.publish(m, &closing)
	if err := writeCertificate(filepath.Join(id.dir, IdentityFile), cert); err != nil {
		return err
	}
	_ = os.Remove(filepath.Join(id.dir, pendingKeyFile)) // there rarely is one
	return nil
}

// Adopt takes a state from the masters, unless the present one is newer.
func (id *Identity) Adopt(state State) error {
	return id.update(func(s *stored) bool {
		if state.Version < s.State.Version || state.Version == s.State.Version && s.Seed == nil {
			return false
		}
		s.State, s.Seed = state, nil
		return true
	})
}

// BuiltIn reports whether the identity is of the built-in authority. It accepts nil.
func (id *Identity) BuiltIn() bool { return id != nil && id.dir != "" }

// State returns the authority as this node knows it, and a channel that is closed when the identity
// changes.
func (id *Identity) State() (State, <-chan struct{}) {
	m := id.current.Load()
	return m.stored.State, m.replaced
}

// Seal returns nil on every node but a master.
func (id *Identity) Seal() Seal { return id.current.Load().stored.Seal }

// Seed returns nil once the registry has the authority.
func (id *Identity) Seed() *Seed { return id.current.Load().stored.Seed }

// Joined reports whether the node was admitted by a token.
func (id *Identity) Joined() bool { return id.current.Load().stored.Joined }

// Unusable reports whether the node should join again if it has a token.
func (id *Identity) Unusable() bool {
	m := id.current.Load()
	return m.stored.Refused || m.stored.Seal == nil && id.expired()
}

// WasRevokedWith reports whether the node joined with this token, and has been revoked since.
func (id *Identity) WasRevokedWith(token string) bool {
	s := id.current.Load().stored
	parsed, err := ParseToken(token)
	return err == nil && s.Revoked && s.Token == parsed.ID
}

// Masters returns the masters' addresses as last heard, those that the join token named, and those
// given to AddContacts. A replica returns only its listed names: if its directory was restored as a
// copy, the stored addresses are those of the original.
func (id *Identity) Masters() []string {
	if id.replicas != nil {
		return slices.Clone(id.replicas.Names)
	}
	s := id.current.Load().stored
	id.contactsMu.Lock()
	defer id.contactsMu.Unlock()
	return Union(Union(s.State.Masters, s.Contacts), id.contacts)
}

// AddContacts names masters for this run, so that a node whose stored addresses are all gone still
// renews its certificate and learns the new ones.
func (id *Identity) AddContacts(masters []string) {
	id.contactsMu.Lock()
	defer id.contactsMu.Unlock()
	id.contacts = Union(id.contacts, masters)
}

// Union returns a, followed by the elements of b that a lacks.
func Union(a, b []string) []string {
	a = slices.Clone(a)
	for _, s := range b {
		if !slices.Contains(a, s) {
			a = append(a, s)
		}
	}
	return a
}

// Impersonate returns a configuration with a certificate for any principal that is valid for a few
// minutes. It needs a master's credentials, and is how root on a master regains control.
func (id *Identity) Impersonate(principal string, groups ...string) (*tls.Config, error) {
	s := id.current.Load().stored
	cert, _, err := selfSign(s.State, s.Seal, Subject{ID: randomHex(idBytes), Principal: principal, Groups: groups, Lifetime: backdate}, time.Now())
	cfg := id.TLS()
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	return cfg, err
}
