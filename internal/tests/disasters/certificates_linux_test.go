//go:build integration

package disasters

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/testutil/advice"
)

// A certificate is a line of meros ca.
type certificate struct {
	ID, Principal, Address, Issuer string
	Groups                         []string
	Revoked                        bool
}

type authority struct {
	Authorities  []struct{ Fingerprint string }
	Certificates []certificate
}

func (a authority) valid() []certificate {
	return filter(a.Certificates, func(c certificate) bool { return !c.Revoked })
}

func (s *site) authority() (a authority) {
	s.w.await(func() *failure { return s.read(&a, "ca") })
	return a
}

// certificateID is read from the node's directory. After the restore of a snapshot, meros ca lists
// later certificates without their addresses.
func (n *node) certificateID() string {
	dir := filepath.Join(n.dir, "pki")
	if n.command == "marathon" {
		dir = n.dir
	}
	file := filepath.Join(dir, ca.IdentityFile)
	text, err := os.ReadFile(file) // once, since a renewal may replace it
	check(err)
	pair, err := tls.X509KeyPair(text, text)
	check(err)
	return ca.SubjectOf(pair.Leaf).ID
}

func (s *site) revokeAt(address string) {
	for _, c := range s.authority().valid() {
		if c.Address == address {
			s.insist("ca", "revoke", c.ID)
		}
	}
}

// rotateCA retires the old key too, unless a slave is off and cannot renew.
func (w *world) rotateCA(int) bool {
	s := w.original
	if len(s.authority().Authorities) > 1 && !s.retire() {
		return false
	}
	s.changeAuthorities("rotate", 2)
	s.retire()
	if w.backups.pki != "" {
		w.settle()
		w.copyCredentials()
	}
	return true
}

// changeAuthorities also succeeds if an attempt whose answer was lost has left that many.
func (s *site) changeAuthorities(verb string, count int) {
	s.w.await(func() *failure {
		if a := s.try("ca", verb); !a.ok() && len(s.authority().Authorities) != count {
			return unmet(ruleStep, "meros ca %s: %v", verb, a)
		}
		return nil
	})
}

// retire waits for the nodes to renew, and revokes the certificates that no node has any more.
func (s *site) retire() bool {
	if slices.ContainsFunc(s.slaves, func(n *node) bool { return !n.running() }) {
		return false
	}
	s.insist("ca", "renew")
	var unused []certificate
	s.w.await(func() *failure {
		var a authority
		if f := s.read(&a, "ca"); f != nil {
			return f
		}
		newest := a.Authorities[len(a.Authorities)-1].Fingerprint
		for _, n := range s.nodes() {
			id := n.certificateID()
			if !slices.ContainsFunc(a.valid(), func(c certificate) bool { return c.ID == id && c.Issuer == newest }) {
				return unmet(ruleStep, "%s does not renew its certificate after a rotation", n.name)
			}
		}
		unused = filter(a.valid(), func(c certificate) bool { return c.Issuer != newest })
		return nil
	})
	for _, c := range unused {
		s.insist("ca", "revoke", c.ID)
	}
	s.changeAuthorities("retire", 1)
	return true
}

// revokeLogin lets a colleague log in, and takes that back.
func (w *world) revokeLogin(int) bool {
	s := w.original
	name := fmt.Sprint("colleague-", w.next())
	colleague := &site{w: w, config: filepath.Join(w.dir, name, "config.yaml")}
	colleague.insist("login", s.joinToken(name, "--group", "operator"))
	colleague.insist("slaves")
	if w.backups.place != "" {
		s.insist("backup", "create") // so that no backup for an earlier change is still to come
	}
	before := w.backedUpAuthority()
	for _, c := range s.authority().valid() {
		if c.Principal == name {
			s.insist("ca", "revoke", c.ID)
		}
	}
	w.revoked = append(w.revoked, colleague.config)
	w.await(func() *failure { // from then on, no restore may undo the revocation
		if w.backups.place != "" && w.backedUpAuthority() == before {
			return unmet(ruleRevoked, "no backup follows a revocation")
		}
		return nil
	})
	return true
}

// revokeSlave makes a slave exit. The operator then does what its error says.
func (w *world) revokeSlave(pick int) bool {
	n := choose(filter(w.original.slaves, (*node).running), pick)
	revoked := n.process
	w.original.insist("ca", "revoke", n.certificateID())
	w.await(func() *failure {
		if n.process == revoked {
			return unmet(ruleRevoked, "%s goes on after its revocation", n.name)
		}
		return nil
	})
	return true
}

// expireSlave leaves a new slave off until its certificate has expired, and does what the problem says.
func (w *world) expireSlave(int) bool {
	s := w.original
	n := s.newNode("slave")
	s.slaves = append(s.slaves, n)
	n.token = s.joinToken("--group", "slave", "--cert-lifetime", "30s")
	s.start(n)
	w.await(func() *failure { // on a busy machine, the certificate may expire before the cluster could settle
		members, f := s.members()
		if f == nil && !slices.ContainsFunc(members, func(m member) bool { return m.Hostname == n.name }) {
			return unmet(ruleStart, "%s does not join: %s", n.name, n.lastLine())
		}
		return f
	})
	s.stop(n)
	var command []string
	w.await(func() *failure {
		var state status
		if f := s.read(&state, "status"); f != nil {
			return f
		}
		for _, p := range state.Problems {
			if commands := advice.Commands(p.Advice); p.Code == "certificate-expired" && p.names(n) && len(commands) > 0 {
				command = commands[0]
				return nil
			}
		}
		return unmet(ruleNamed, "no problem says what to do about the expired certificate of %s%v", n.name, state)
	})
	n.token = strings.TrimSpace(s.insist(command...).out)
	s.start(n)
	return true
}

// backedUpAuthority returns the newest version of the CA's state that a backup has. It is 0 if the
// masters write no backups.
func (w *world) backedUpAuthority() (version int64) {
	var list []struct{ Authority int64 }
	if w.backups.place != "" {
		w.await(func() *failure { return w.original.read(&list, "backup", "list", w.backups.place) })
	}
	for _, b := range list {
		version = max(version, b.Authority)
	}
	return version
}

// checkRevoked looks for logins and former masters that are still trusted.
func (s *site) checkRevoked() *failure {
	for _, config := range s.w.revoked {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		a := s.w.execute(ctx, config, "slaves", "--master", s.masters[0].address)
		cancel()
		if a.ok() {
			return unmet(ruleRevoked, "the revoked login in %s works", config)
		}
	}
	if len(s.formerAddresses) == 0 && !s.replacedMasters {
		return nil
	}
	var a authority
	if f := s.read(&a, "ca"); f != nil {
		return f
	}
	masters := filter(a.valid(), func(c certificate) bool { return slices.Contains(c.Groups, "master") })
	if s.replacedMasters && len(masters) > len(s.masters) {
		return unmet(ruleRevoked, "after a restore, %d masters have the valid certificates %v", len(s.masters), masters)
	}
	for _, c := range masters {
		if slices.Contains(s.formerAddresses, c.Address) {
			return unmet(ruleRevoked, "the certificate %s of the former master at %s is valid", c.ID, c.Address)
		}
	}
	return nil
}
