package zookeeper

import (
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"
)

const (
	worldScheme       = "world"
	certificateScheme = "x509"
)

// identify finds out whether the server knows this session by its certificate alone. Having one is
// not enough: the server may not ask for it.
func (s *session) identify() error {
	if s.address.User != "" || s.dialer.secure == nil {
		return nil
	}
	// The parent never exists, so this creates nothing. The server checks the ACL first, and refuses
	// "auth" from a client without an identity.
	path := s.address.Path + "/meros/absent/probe"
	err := s.retry(func() error {
		_, err := s.conn.Create(path, nil, zk.FlagEphemeral, zk.AuthACL(zk.PermAll))
		return err
	})
	s.certified = errors.Is(err, zk.ErrNoNode)
	if s.certified || errors.Is(err, zk.ErrInvalidACL) {
		return nil
	}
	return err
}

// anonymous reports whether the server knows this session by neither a password nor a certificate.
// Any client may read and change the nodes that it creates.
func (s *session) anonymous() bool { return s.address.User == "" && !s.certified }

// checkCredentials refuses a session that would create an open path.
func (s *session) checkCredentials() error {
	if !s.anonymous() {
		return nil
	}
	return fmt.Errorf("zookeeper: the cluster uses TLS, but any client of ZooKeeper could read and change its log in %s; "+
		"choose a user and a password, and give them to every master as in --zk zk://USER:PASSWORD@HOST:PORT/PATH (in Go: Config.Address), "+
		"or use --zk-tls-cert with servers that have ssl.clientAuth=need", s.address.Path)
}

// private returns the ACL of a new persistent node. With certificates that is the cluster's ACL,
// because the other masters may have other subjects.
func (s *session) private() []zk.ACL {
	if acl := s.clusterACL.Load(); acl != nil {
		return *acl
	}
	if s.address.User == "" {
		return zk.WorldACL(zk.PermAll)
	}
	return zk.AuthACL(zk.PermAll)
}

// ephemeral returns the ACL of a master's own nodes. With a certificate, it shows the leader this
// master's subject as the server spells it, and stays right when the cluster's ACL changes.
func (s *session) ephemeral() []zk.ACL {
	if s.certified {
		return s.public()
	}
	return s.private()
}

// public returns the ACL of a node that only this master may change, and that all may read.
func (s *session) public() []zk.ACL {
	if s.anonymous() {
		return zk.WorldACL(zk.PermAll)
	}
	return readable(zk.AuthACL(zk.PermAll))
}

// useACL sets the ACL of the persistent nodes that a session with a certificate creates.
func (s *session) useACL(acl []zk.ACL) {
	if s.certified {
		s.clusterACL.Store(&acl)
	}
}

// inheritACL makes new nodes as open or closed as the one at path.
func (s *session) inheritACL(path string) error {
	if !s.certified {
		return nil
	}
	acl, _, err := s.getACL(path)
	if err != nil {
		return s.explain(path, err)
	}
	s.useACL(acl)
	return nil
}

func (s *session) getACL(path string) (acl []zk.ACL, stat *zk.Stat, err error) {
	err = s.retry(func() (err error) {
		acl, stat, err = s.conn.GetACL(path)
		return err
	})
	return acl, stat, err
}

// isOpen reports whether any client may do more than read.
func isOpen(acl []zk.ACL) bool {
	return slices.ContainsFunc(acl, func(a zk.ACL) bool { return a.Scheme == worldScheme && a.Perms&^zk.PermRead != 0 })
}

func readable(acl []zk.ACL) []zk.ACL {
	if isOpen(acl) {
		return acl
	}
	return slices.Concat(acl, zk.WorldACL(zk.PermRead))
}

func subjectACL(subjects []string) (acl []zk.ACL) {
	for _, subject := range subjects {
		acl = append(acl, zk.ACL{Perms: zk.PermAll, Scheme: certificateScheme, ID: subject})
	}
	return acl
}

// otherSchemes returns the entries for a digest, SASL or an address, which an administrator may
// have added.
func otherSchemes(acl []zk.ACL) []zk.ACL {
	return slices.DeleteFunc(slices.Clone(acl), func(a zk.ACL) bool { return a.Scheme == worldScheme || a.Scheme == certificateScheme })
}

// withSubjects returns acl with these subjects in place of its own and of the world.
func withSubjects(acl []zk.ACL, subjects []string) []zk.ACL {
	return append(subjectACL(subjects), otherSchemes(acl)...)
}

// withOwnIdentity returns acl with this session's credentials in place of the world and of subjects.
func withOwnIdentity(acl []zk.ACL) []zk.ACL {
	return append(zk.AuthACL(zk.PermAll), otherSchemes(acl)...)
}

func subjectsOf(acl []zk.ACL) (subjects []string) {
	for _, a := range acl {
		if a.Scheme == certificateScheme && a.Perms == zk.PermAll {
			subjects = append(subjects, a.ID)
		}
	}
	return subjects
}

// sameACL ignores order and repetition.
func sameACL(a, b []zk.ACL) bool {
	within := func(some, all []zk.ACL) bool {
		return !slices.ContainsFunc(some, func(entry zk.ACL) bool { return !slices.Contains(all, entry) })
	}
	return within(a, b) && within(b, a)
}
