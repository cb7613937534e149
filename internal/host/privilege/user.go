package privilege

import (
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// Current returns the user of this process.
func Current() (*isolation.User, error) {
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
	return nil, unknownUser(name)
}

// IsPerson reports whether a user ID is outside the ranges of the system, of systemd's dynamic users
// and of nobody.
func IsPerson(uid int) bool {
	return uid >= 1000 && (uid < 61184 || uid > 65535) && int64(uid) < maxUser-1
}

func lookupPerson(name string) (*isolation.User, error) {
	found, err := user.Lookup(name)
	if err != nil {
		return nil, unknownUser(name)
	}
	u, err := convert(found)
	if err == nil && !IsPerson(u.UID) {
		why := fmt.Sprintf("user %q: is a system account, with ID %d (allowed with ~: IDs from 1000, except 61184 to 65535)", name, u.UID)
		return nil, offer.Refuse(offer.ReasonForbidden, why)
	}
	return u, err
}

func unknownUser(name string) error {
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("user %q: is not known on this machine", name))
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

// Own hands a sandbox to a user and closes it to others; nil means that it stays whose it is.
func Own(sandbox string, u *isolation.User) error {
	// Not by its name from here on: what the name leads to could have been changed by whoever may write beside it.
	dir, err := openFolder(sandbox)
	if err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	defer dir.Close()
	if err := dir.Chmod(0o700); err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	if u == nil {
		return nil
	}
	if err := dir.Chown(u.UID, u.GID); err != nil {
		return fmt.Errorf("sandbox: %w", err)
	}
	return nil
}
