package slave

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/uplink"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/journal"
)

// clusterName returns the name in a cluster's id, which is NAME-DIGITS.
func clusterName(id offer.ClusterID) string {
	name, _, _ := strings.CutLast(string(id), "-")
	return name
}

func lastRegistration(records []slavecore.Record) (last *slavecore.Registered) {
	for _, r := range records {
		if r, ok := r.(*slavecore.Registered); ok {
			last = r
		}
	}
	return last
}

// recallID is for a start that ended before the journal was replayed, as when the node hears at once
// that its certificate is revoked. Without the ID, the node could not ask for its readmission.
func (s *Slave) recallID() {
	if s.workDir == nil || s.ID() != "" {
		return
	}
	contents, _ := journal.Load(s.workDir.Journal()) // the next start reports any damage
	if was := lastRegistration(contents.Records); was != nil {
		s.id.Store(was.Slave.ID)
	}
}

// openJournal begins a new journal in place of a gone slave's, if the masters have readmitted its host.
func (s *Slave) openJournal() (*journal.Journal, []slavecore.Record, error) {
	j, records, err := journal.Open(s.workDir.Journal())
	was, gone := lastRegistration(records), ca.Of(s.cfg.TLS).GoneSlave()
	if gone == "" || was == nil || string(was.Slave.ID) != gone {
		return j, records, err
	}

	s.cfg.Logger.Warn("the slave was marked gone and has a new token; registering as a new slave", "former", gone)
	_ = j.Close() // nothing was written
	if err := s.workDir.RetireJournal(); err != nil {
		return nil, nil, fmt.Errorf("slave: retire the journal of %s: %w", gone, err)
	}
	return journal.Open(s.workDir.Journal())
}

// checkIdentity refuses a configuration that contradicts the registration in the journal. It runs
// before any contact with a master, which would order the slave to kill its tasks.
func (s *Slave) checkIdentity(records []slavecore.Record) error {
	was := lastRegistration(records)
	if name := s.cfg.PreferredHostname; name != "" && (was == nil || was.Slave.Hostname == name) {
		s.cfg.Hostname = name
	}
	if s.cfg.Hostname == "" && was != nil {
		s.cfg.Hostname = was.Slave.Hostname
	}
	c, dir := s.cfg, s.workDir.Path
	switch {
	case was == nil:
	case c.Cluster != "" && c.Cluster != was.Cluster:
		return fmt.Errorf("slave: WorkDir %s belongs to cluster %q (allowed: %q, or a new directory)", dir, was.Cluster, c.Cluster)
	case c.ClusterName != "" && c.ClusterName != clusterName(was.Cluster):
		return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("slave: WorkDir %s belongs to cluster %q, not %q "+
			"(allowed: --cluster %[2]s, or a new work directory)", dir, clusterName(was.Cluster), c.ClusterName))
	case c.Hostname != was.Slave.Hostname:
		return offer.Refuse(offer.ReasonSlaveConflict, fmt.Sprintf("slave: the host name is %q, but WorkDir %s belongs to slave %s on host %q. "+
			"Start with --hostname %[4]s (Config.Hostname) to come back with its tasks and volumes. To use the new name, drain the slave "+
			"under its old name, then start with a new work directory", c.Hostname, dir, was.Slave.ID, was.Slave.Hostname))
	}
	return nil
}

// clusterTimeout bounds the wait for a master to name its cluster.
const clusterTimeout = 10 * time.Second

// askMaster returns an answer that has a master's cluster, and its epoch if it leads. It does not
// register.
func (s *Slave) askMaster(ctx context.Context, address string) (message.Envelope, error) {
	ctx, cancel := silence.Limit(ctx, clusterTimeout)
	defer cancel()
	nc, err := s.dialer.Dial(ctx, address, transport.Node)
	if err != nil {
		return message.Envelope{}, err
	}
	conn := transport.NewConn(nc, transport.ConnConfig{})
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.Send(message.Envelope{Message: &message.Watch{}}); err != nil {
		return message.Envelope{}, err
	}
	for {
		envs, err := conn.Receive(nil)
		if err != nil {
			return message.Envelope{}, err
		}
		for _, env := range envs {
			if env.Cluster != "" {
				return env, nil
			}
		}
	}
}

// checkCluster holds a slave that has never registered to Config.Cluster and Config.ClusterName.
// Afterwards the core accepts only the cluster in the journal.
func (s *Slave) checkCluster(ctx context.Context, address string) error {
	c := &s.cfg
	if s.ID() != "" || c.Cluster == "" && c.ClusterName == "" {
		return nil
	}
	answer, err := s.askMaster(ctx, address)
	id := answer.Cluster
	refuse := func(is, want string) error {
		return fmt.Errorf("%w: %w", uplink.ErrOtherCluster, offer.Refuse(offer.ReasonWrongCluster,
			fmt.Sprintf("master %s is of cluster %.200q (allowed: %q)", address, is, want)))
	}
	switch {
	case err != nil:
		return fmt.Errorf("ask %s for its cluster: %w", address, err)
	case c.Cluster != "" && id != c.Cluster:
		return refuse(string(id), string(c.Cluster))
	case c.ClusterName != "" && clusterName(id) != c.ClusterName:
		return refuse(clusterName(id), c.ClusterName)
	}
	return nil
}
