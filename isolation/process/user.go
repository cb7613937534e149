package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// detectUserSwitch finds out whether tasks can run as other users. If root cannot switch, its tasks
// would own the slave's files, so that takes AllowRoot.
func (p *Isolator) detectUserSwitch() {
	if os.Geteuid() != 0 {
		p.lacks = append(p.lacks, "tasks run as the slave's own user, because the slave is not root")
		return
	}
	missing := strings.Join(privilege.MissingCapabilities("chown", "dac_override", "setgid", "setuid"), ", ")
	switch {
	case missing == "":
		p.switches = true
		if len(privilege.MissingCapabilities("kill")) > 0 {
			p.lacks = append(p.lacks, "stop signals do not reach tasks of other users, because the slave lacks CAP_KILL")
		}
	case p.cfg.AllowRoot:
		p.lacks = append(p.lacks, "tasks run as root, because the slave lacks "+missing)
	case p.invalid == nil:
		p.invalid = fmt.Errorf("the slave is root but lacks %s, so it cannot run tasks as another user (allowed: grant those "+
			"capabilities, run the slave as an ordinary user, or let tasks run as root with --allow-root-tasks or Process.AllowRoot)", missing)
	}
}

// user decides whom the container runs as.
func (p *Isolator) user(spec *isolation.Spec) (*isolation.User, error) {
	if !p.switches {
		u, err := privilege.Current()
		if err != nil {
			return nil, err
		}
		inImage := spec.Image != nil && u.UID != 0 // a user namespace shows the slave's user as any other
		own := spec.User == u.Name || spec.User == strconv.Itoa(u.UID) || spec.User == "~"+u.Name && privilege.IsPerson(u.UID)
		if !inImage && spec.User != "" && !own {
			return nil, forbidden("user %q: the slave runs as %q and may not start tasks of another user", spec.User, u.Name)
		}
		return u, nil
	}
	name := spec.User
	if name == "" || spec.Image != nil {
		name = p.cfg.User // who an image's user is, is known once the image is there
	}
	u, err := privilege.Lookup(name)
	if err != nil {
		return nil, err
	}
	if u.UID == 0 && !p.cfg.AllowRoot {
		return nil, forbidden("user %q: tasks may not run as user 0 on this slave (allowed: another user, or a slave with --allow-root-tasks or Process.AllowRoot)", name)
	}
	return u, nil
}

func forbidden(format string, args ...any) error {
	return offer.Refuse(offer.ReasonForbidden, fmt.Sprintf(format, args...))
}
