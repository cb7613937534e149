package image

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

const (
	maxList   = 1 << 20 // bytes of /etc/passwd and of /etc/group that are read
	maxGroups = 64      // of a user
)

// namesRoot reports whether USER[:GROUP] asks for user 0 or group 0.
func namesRoot(text string) bool {
	return slices.ContainsFunc(strings.SplitN(text, ":", 2), func(name string) bool {
		id, numeric := number(name)
		return name == "root" || numeric && id == 0
	})
}

// user decides whom a container with an image runs as. In a user namespace (mapped) that is the task's
// user, else the image's, else root, and names are the image's. Outside one the IDs are the host's, and
// whoever builds an image must not choose them: only the task's user counts, and the host says what it
// means. Without one the result is nil, which keeps the slave's task user.
func (i *Isolator) user(root *os.File, spec *isolation.Spec, s *runSettings, mapped bool) (*isolation.User, error) {
	text, whose := spec.User, "user"
	if text == "" && !mapped {
		return nil, nil
	}
	if text == "" {
		text, whose = s.User, "the image's user"
	}
	userOf, groupOf := hostUser, hostGroup
	if mapped {
		userOf, groupOf = findUser, findGroup
	}
	name, group, grouped := strings.Cut(cmp.Or(text, "0"), ":")
	u, err := userOf(root, name)
	if err == nil && grouped {
		u.Groups = nil
		u.GID, err = groupOf(root, group)
	}
	if err != nil {
		return nil, refuseUser(offer.ReasonInvalidField, "%s %.100q: %v", whose, text, err)
	}
	if i.cfg.AllowRoot || mapped {
		return u, nil
	}
	switch {
	case u.UID == 0:
		return nil, refuseUser(offer.ReasonForbidden, "%s %.100q: tasks may not run as user 0 on this slave "+
			"(allowed: another user, or a slave with --allow-root-tasks or Process.AllowRoot)", whose, text)
	case u.GID == 0:
		return nil, refuseUser(offer.ReasonForbidden, "%s %.100q: tasks may not run as group 0 on this slave (allowed: another one, as in %d:%d)", whose, text, u.UID, u.UID)
	}
	var groups []int
	for _, g := range u.Groups {
		if g != 0 {
			groups = append(groups, g)
		}
	}
	u.Groups = groups
	return u, nil
}

func refuseUser(reason offer.Reason, format string, args ...any) error {
	return offer.Refuse(reason, fmt.Sprintf(format, args...))
}

// number reads a user's or group's number. The last one stands for none.
func number(text string) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 32)
	return int(n), err == nil && n < 1<<32-1
}

// hostUser looks a user up on the host. The image gives it only its home directory.
func hostUser(root *os.File, name string) (*isolation.User, error) {
	u, err := privilege.Lookup(name)
	if err != nil {
		return nil, errors.New("is not known on this machine (allowed: a user of the host or a number; without a user, the task runs as the image's)")
	}
	if inImage, err := findUser(root, name); err == nil && inImage.Home != "" {
		u.Home = inImage.Home
	}
	return u, nil
}

func hostGroup(_ *os.File, name string) (int, error) {
	if id, numeric := number(name); numeric || name == "root" {
		return id, nil
	}
	g, err := user.LookupGroup(name)
	if err != nil {
		return 0, errors.New("its group is not known on this machine (allowed: a group of the host or a number)")
	}
	return strconv.Atoi(g.Gid)
}

// findUser looks a user up in the image, and then on the host. A list that cannot be read is empty.
func findUser(root *os.File, name string) (*isolation.User, error) {
	if name == "" {
		return nil, errors.New("is empty (allowed: a name or a number)")
	}
	id, numeric := number(name)
	var found *isolation.User
	eachLine(root, "/etc/passwd", 7, func(f []string) bool {
		uid, ok1 := number(f[2])
		gid, ok2 := number(f[3])
		if ok1 && ok2 && (f[0] == name || numeric && uid == id) {
			found = &isolation.User{UID: uid, GID: gid, Name: f[0], Home: f[5]}
		}
		return found == nil
	})
	switch {
	case found != nil:
		found.Groups = groupsOf(root, found)
		return found, nil
	case numeric: // in group 0, as with Docker
		return &isolation.User{UID: id, Name: name}, nil
	}
	u, err := privilege.Lookup(name)
	if err != nil {
		return nil, errors.New("is known neither in the image nor on this machine")
	}
	return u, nil
}

func findGroup(root *os.File, name string) (int, error) {
	id, found := number(name)
	if found || name == "root" {
		return id, nil
	}
	eachLine(root, "/etc/group", 4, func(f []string) bool {
		if f[0] == name {
			id, found = number(f[2])
		}
		return !found
	})
	if !found {
		return 0, errors.New("its group is not known in the image (allowed: a number, or a name from there)")
	}
	return id, nil
}

// groupsOf are the groups that a user is in beside its first.
func groupsOf(root *os.File, u *isolation.User) (groups []int) {
	eachLine(root, "/etc/group", 4, func(f []string) bool {
		gid, ok := number(f[2])
		for member := range strings.SplitSeq(f[3], ",") {
			if ok && member == u.Name && gid != u.GID {
				groups = append(groups, gid)
				break
			}
		}
		return len(groups) < maxGroups
	})
	return groups
}

// eachLine calls f with the fields of each line of a list in the image that has so many, until f says that it is enough.
func eachLine(root *os.File, path string, fields int, f func([]string) bool) {
	file, err := openIn(root, path, readOnly)
	if err != nil {
		return
	}
	defer file.Close()
	if st, err := file.Stat(); err != nil || st.Mode()&fs.ModeType != 0 {
		return
	}
	lines := bufio.NewScanner(io.LimitReader(file, maxList))
	for lines.Scan() {
		if list := strings.Split(lines.Text(), ":"); len(list) == fields && !f(list) {
			return
		}
	}
}
