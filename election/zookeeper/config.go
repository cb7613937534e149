package zookeeper

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/zkaddress"
)

// Errors that Run wraps.
var (
	// ErrForeign means that the path belongs to another cluster or program, or that its registry has
	// disappeared.
	ErrForeign = errors.New("zookeeper: the path is not this cluster's")
	// ErrNotAllowed means that the ensemble's ACLs deny these credentials access to the path.
	ErrNotAllowed = errors.New("zookeeper: not allowed with these credentials")
	// ErrSASL means that the ensemble requires SASL, which is not supported.
	ErrSASL = errors.New("zookeeper: sasl: not supported; use digest or TLS")
	// ErrDuplicateID means that another master is running with this master's id.
	ErrDuplicateID = errors.New("zookeeper: another master has this id")
	// ErrDamaged means that a ZooKeeper node does not hold what a master wrote.
	ErrDamaged = errors.New("zookeeper: damaged")
)

// Config says where the ensemble is and who this master is. Only Address is required.
type Config struct {
	// Address is the cluster's path on the ensemble: zk://user:password@host1:2181,host2/path. The
	// user and password are for the digest scheme. With them, only the masters can write, and others
	// can read only who leads. SASL (Kerberos, DIGEST-MD5) is not supported; use digest, TLS or
	// both. Required.
	Address string
	// Cluster is the cluster's name; another cluster's path is refused. Defaults to "meros".
	Cluster string
	// NodeID is this master's id, unique in the cluster. Defaults to one that is derived from Env.Advertise.
	NodeID string
	// Dir is a directory in which this master records its registry, so that it refuses a lost or
	// replaced one instead of starting a new cluster. Defaults to none.
	Dir string
	// SessionTimeout is how long this master may be silent before the ensemble lets another lead.
	// The ensemble may impose another value. Defaults to 10 s.
	SessionTimeout time.Duration
	// SnapshotEvery is the most entries between two snapshots. One is taken sooner when the log has
	// 16 MiB and is as large as the last snapshot. Defaults to 32,768.
	SnapshotEvery int
	// MaxSnapshot limits a snapshot, in bytes. The ensemble keeps the last two, and the log after
	// them, in memory. While the state is larger, the log grows instead. Defaults to 2 GiB, twice
	// the default limit of the frameworks' stores.
	MaxSnapshot int64
	// Dial opens connections to servers. Defaults to TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// TLS is for servers with a secureClientPort, whose number goes into Address. Without a ServerName each server's certificate must be for
	// its host in Address. Servers that run on Java 8 know no version above 1.2. Defaults to plain text.
	TLS *tls.Config
	// Subjects lists the subjects of all masters' client certificates, up to 64, in the form of RFC
	// 2253, such as "CN=m1,O=Example". It needs TLS, and an Address without a user. The leader gives
	// these subjects alone access to the cluster's nodes, once every running master has one of them.
	// By default a new path admits only its founder's subject, and an existing one stays as it is.
	Subjects []string
}

func (c Config) hasCertificate() bool {
	return c.TLS != nil && (len(c.TLS.Certificates) > 0 || c.TLS.GetClientCertificate != nil)
}

func (c Config) withDefaults() Config {
	c.Cluster = cmp.Or(c.Cluster, "meros")
	c.SessionTimeout = cmp.Or(c.SessionTimeout, 10*time.Second)
	c.SnapshotEvery = cmp.Or(c.SnapshotEvery, 1<<15) // the names of so many fit one answer of a server
	c.MaxSnapshot = cmp.Or(c.MaxSnapshot, 2<<30)
	return c
}

const (
	minSession = 300 * time.Millisecond
	maxSession = 10 * time.Minute
	maxName    = 128

	maxSubjects     = 64
	maxSubjectBytes = 1024
)

// Validate reports the first invalid field and its allowed values.
func (c Config) Validate() error {
	c = c.withDefaults()
	address, err := zkaddress.Parse(c.Address)
	if err != nil {
		return fmt.Errorf("zookeeper: Config.Address: %w", err)
	}
	if err := c.checkSubjects(address); err != nil {
		return err
	}
	if err := checkName("Config.Cluster", c.Cluster); err != nil {
		return err
	}
	if c.NodeID != "" {
		if err := checkName("Config.NodeID", c.NodeID); err != nil {
			return err
		}
	}
	switch {
	case c.SessionTimeout < minSession || c.SessionTimeout > maxSession:
		return fmt.Errorf("zookeeper: Config.SessionTimeout is %v, allowed is %v to %v", c.SessionTimeout, minSession, maxSession)
	case c.SnapshotEvery < 1:
		return fmt.Errorf("zookeeper: Config.SnapshotEvery is %d, it must be positive", c.SnapshotEvery)
	case c.MaxSnapshot < 1 || c.MaxSnapshot > maxChunks*chunkBytes:
		return fmt.Errorf("zookeeper: Config.MaxSnapshot is %d, allowed is 1 to %d", c.MaxSnapshot, int64(maxChunks*chunkBytes))
	}
	return nil
}

func (c Config) checkSubjects(address zkaddress.Address) error {
	switch {
	case len(c.Subjects) == 0:
		return nil
	case !c.hasCertificate() || address.User != "":
		return errors.New("zookeeper: Config.Subjects needs Config.TLS with a client certificate, and an address without a user")
	case len(c.Subjects) > maxSubjects:
		return fmt.Errorf("zookeeper: Config.Subjects has %d entries, allowed is at most %d", len(c.Subjects), maxSubjects)
	}
	for i, subject := range c.Subjects {
		if strings.Index(subject, "=") < 1 || len(subject) > maxSubjectBytes {
			return fmt.Errorf("zookeeper: Config.Subjects[%d] is %.80q, allowed is a name such as CN=m1,O=Example of at most %d bytes", i, subject, maxSubjectBytes)
		}
	}
	return nil
}

func checkName(field, v string) error {
	if len(v) == 0 || len(v) > maxName {
		return fmt.Errorf("zookeeper: %s has %d bytes, allowed is 1 to %d", field, len(v), maxName)
	}
	if v == "." || v == ".." || strings.ContainsFunc(v, func(r rune) bool { return r < 0x21 || r > 0x7e || r == '/' }) {
		return fmt.Errorf("zookeeper: %s is %q, allowed is printable ASCII without spaces and slashes, and not dots alone", field, v)
	}
	return nil
}

func checkAdvertise(address string) error {
	if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" || port == "0" || len(address) > maxName {
		return fmt.Errorf("zookeeper: Env.Advertise is %.140q, it must be host:port of at most %d bytes", address, maxName)
	}
	return nil
}
