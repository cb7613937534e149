package meros

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/slave"
)

const securedInterval = 5 * time.Second

// checkStart refuses a configuration that does not fit Config.Dir. It runs before the master, which
// would by then have stored a new address, an authority or a policy.
func (c Config) checkStart() error {
	if c.Dir == "" || c.NoMaster {
		return nil
	}
	marker := foundingSettings(c).SecuredPath()
	if _, err := os.Stat(marker); err == nil && !c.hasTLS() && !c.hasOwnAccessControl() {
		return offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("meros: Config.Dir %s belongs to a secured cluster, but this node has no credentials; "+
			"nothing was changed. Start it with its Credentials or secret again. To run without them, first remove the access policy "+
			"(see docs/replicas.md#growing-from-one-node); if there is none, delete %s", c.Dir, marker))
	}
	if c.NoSlave {
		return nil
	}
	if err := slave.CheckWorkDir(c.slave(c.Dir, c.address())); err != nil {
		return cmp.Or(foundingSettings(c).ExplainRename(), err)
	}
	return checkSlavePort(c.Slave)
}

// checkSlavePort returns an error if the slave could not listen at the address that it was given.
func checkSlavePort(cfg slave.Config) error {
	_, _, err := net.SplitHostPort(cfg.Listen)
	hasAddress := err == nil // it may be empty, or "none"
	if !hasAddress || cfg.Listener != nil || cfg.Network != nil {
		return nil
	}
	// A killed node's forked child may hold the port for as long as it holds the lock.
	for end := time.Now().Add(lockWait); ; time.Sleep(lockWait / 10) {
		ln, err := net.Listen("tcp", cfg.Listen)
		if err == nil {
			return ln.Close()
		}
		if time.Now().After(end) {
			return fmt.Errorf("meros: Config.Slave.Listen: %w", err)
		}
	}
}

func (c Config) hasTLS() bool { return cmp.Or(c.Master.TLS, c.TLS) != nil }

func (c Config) hasOwnAccessControl() bool {
	return or(c.Master.Authenticator, c.Authenticator) != nil || or(c.Master.Authorizer, c.Authorizer) != nil
}

// keepSecuredFile makes the marker of a secured cluster follow the policy until ctx ends, and once more then.
// A master that has not caught up may lack the policy, so it never removes the marker.
func keepSecuredFile(ctx context.Context, n *Node, hasCaughtUp func() bool) error {
	select {
	case <-n.ready: // before that, the master may not have read its log
	case <-ctx.Done():
		return nil
	}
	for ctx.Err() == nil {
		select {
		case <-time.After(securedInterval):
		case <-ctx.Done():
		}
		isCurrent := hasCaughtUp() // first, so that the policy is no older
		policy, err := n.Master().Policy()
		if wanted := refusesPlainNode(policy); err == nil && (wanted || isCurrent) {
			err = setMarker(foundingSettings(n.cfg).SecuredPath(), wanted)
		}
		if err != nil {
			n.cfg.Logger.Warn("failed to record whether this node needs credentials", "err", err)
		}
	}
	return nil
}

func refusesPlainNode(policy *access.Policy) bool {
	if policy == nil {
		return false
	}
	table, err := access.Compile(policy)
	local := access.Principal{Groups: []string{access.GroupLocal}}
	return err == nil && table.Enforced() && !table.Decide(local, access.RegisterSlave, access.Object{}).Allowed
}

func setMarker(path string, wanted bool) error {
	_, err := os.Stat(path)
	switch exists := !errors.Is(err, fs.ErrNotExist); {
	case exists == wanted:
		return nil
	case wanted:
		return election.WriteFileDurably(path, nil)
	}
	return os.Remove(path)
}
