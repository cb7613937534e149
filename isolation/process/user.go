package process

import (
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"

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
	missing := strings.Join(missingCapabilities("chown", "dac_override", "setgid", "setuid"), ", ")
	switch {
	case missing == "":
		p.switches = true
		if len(missingCapabilities("kill")) > 0 {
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
		u, err := current()
		if err != nil {
			return nil, err
		}
		inImage := spec.Image != nil && u.UID != 0 // a user namespace shows the slave's user as any other
		own := spec.User == u.Name || spec.User == strconv.Itoa(u.UID) || spec.User == "~"+u.Name && isPerson(u.UID)
		if !inImage && spec.User != "" && !own {
			return nil, forbidden("user %q: the slave runs as %q and may not start tasks of another user", spec.User, u.Name)
		}
		return u, nil
	}
	name := spec.User
	if name == "" || spec.Image != nil {
		name = p.cfg.User // who an image's user is, is known once the image is there
	}
	u, err := Lookup(name)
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

func current() (*isolation.User, error) {
	u, err := user.Current()
	if err != nil {
		// A user without an entry in the system's list can still run tasks.
		return &isolation.User{UID: os.Geteuid(), GID: os.Getegid(), Name: strconv.Itoa(os.Geteuid())}, nil
	}
	return convert(u)
}

// maxUser is the number that stands for no user; what is above it would be cut off.
const maxUser = 1<<32 - 1

// Lookup finds a user of this machine by name or number; a number need not be on the machine's list.
// "~NAME" is the user NAME, provided that it is no system account.
func Lookup(name string) (*isolation.User, error) {
	if person, is := strings.CutPrefix(name, "~"); is {
		return lookupPerson(person)
	}
	u, err := user.Lookup(name)
	if err == nil {
		return convert(u)
	}
	if id, numeric := strconv.Atoi(name); numeric == nil && id >= 0 && uint64(id) < maxUser {
		if u, err := user.LookupId(name); err == nil {
			return convert(u)
		}
		return &isolation.User{UID: id, GID: id, Name: name}, nil
	}
	if name == "nobody" {
		return &isolation.User{UID: 65534, GID: 65534, Name: name}, nil
	}
	return nil, invalid("user %q: is not known on this machine", name)
}

// isPerson reports whether a user ID is outside the ranges of the system, of systemd's dynamic users
// and of nobody.
func isPerson(uid int) bool {
	return uid >= 1000 && (uid < 61184 || uid > 65535) && int64(uid) < maxUser-1
}

func lookupPerson(name string) (*isolation.User, error) {
	found, err := user.Lookup(name)
	if err != nil {
		return nil, invalid("user %q: is not known on this machine", name)
	}
	u, err := convert(found)
	if err == nil && !isPerson(u.UID) {
		return nil, forbidden("user %q: is a system account, with ID %d (allowed with ~: IDs from 1000, except 61184 to 65535)", name, u.UID)
	}
	return u, err
}

func convert(u *user.User) (*isolation.User, error) {
	uid, err1 := strconv.Atoi(u.Uid)
	gid, err2 := strconv.Atoi(u.Gid)
	if err1 != nil || err2 != nil {
		return nil, fmt.Errorf("user %q: has no numeric ids", u.Username)
	}
	out := &isolation.User{UID: uid, GID: gid, Name: u.Username, Home: u.HomeDir}
	ids, _ := u.GroupIds() // without a list of groups, only the primary one
	for _, s := range ids {
		if g, err := strconv.Atoi(s); err == nil && g != gid {
			out.Groups = append(out.Groups, g)
		}
	}
	return out, nil
}
