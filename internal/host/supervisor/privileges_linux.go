package supervisor

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
)

// dropPrivileges gives the child the plan's user, capabilities and system call filter. users is the
// child's descriptor of the container's user namespace, or zero. protect hides the child's memory
// from other processes of that user: until exec it is the supervisor's, with other tasks' secrets.
//
// The filter comes first, because an unprivileged process may install one only with no_new_privs.
// It denies none of the calls that follow.
func (s *script) dropPrivileges(p *isolation.Plan, users uintptr, protect bool) error {
	user, filter, bound := p.User, p.Seccomp, p.Capabilities
	if p.ContainerUser != nil {
		if users == 0 {
			return errors.New("the plan has a container user but no user namespace")
		}
		// The other namespaces belong to the supervisor's, so capabilities in this one do not reach them.
		s.add(required, unix.SYS_SETNS, "enter the user namespace", users, unix.CLONE_NEWUSER)
		user, bound = p.ContainerUser, append(privilege.ContainerCapabilities(), p.Capabilities...)
		if filter != nil {
			filter = &isolation.Seccomp{Allow: append([]string{"chroot"}, filter.Allow...)}
		}
	}
	if p.NoNewPrivileges {
		s.add(required, unix.SYS_PRCTL, "set no_new_privs", unix.PR_SET_NO_NEW_PRIVS, 1)
	}
	if filter != nil {
		prog, err := privilege.CompileFilter(*filter)
		if err != nil {
			return err
		}
		s.pinner.Pin(prog.Filter)
		s.add(required, unix.SYS_SECCOMP, "seccomp filter", unix.SECCOMP_SET_MODE_FILTER, 0, pin(s, prog))
	}
	caps, err := privilege.CapabilityBits(p.Capabilities)
	if err != nil {
		return err
	}
	bounding, err := privilege.CapabilityBits(bound)
	if err != nil {
		return err
	}
	held := caps.Bits
	if p.ContainerUser != nil && user.UID == 0 {
		held = bounding.Bits // but not inheritable: a program that drops root loses them
	}
	for _, c := range bounding.Drop {
		s.add(optional, unix.SYS_PRCTL, "capabilities: bound", unix.PR_CAPBSET_DROP, uintptr(c))
	}
	// The capabilities are kept until the memory is protected. A change of user resets that protection.
	s.add(optional, unix.SYS_PRCTL, "capabilities: keep", unix.PR_SET_KEEPCAPS, 1)
	if user != nil {
		s.switchUser(user)
	}
	if protect {
		s.add(required, unix.SYS_PRCTL, "protect memory", unix.PR_SET_DUMPABLE, 0)
	}
	header := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	data := &[2]unix.CapUserData{}
	for i := range data {
		bits := uint32(held >> (32 * i))
		data[i] = unix.CapUserData{Effective: bits, Permitted: bits, Inheritable: uint32(caps.Bits >> (32 * i))}
	}
	grant := fmt.Sprintf("capabilities: the slave cannot grant %s, which it does not have itself", strings.Join(p.Capabilities, ","))
	s.add(required, unix.SYS_CAPSET, grant, pin(s, header), pin(s, data))
	s.add(optional, unix.SYS_PRCTL, "capabilities", unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL)
	for _, c := range caps.Keep {
		s.add(optional, unix.SYS_PRCTL, "capabilities", unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, uintptr(c))
	}
	return nil
}

// isUnprivileged reports whether file modes alone keep a plan's process from the supervisor's files.
func isUnprivileged(p *isolation.Plan) bool {
	otherUser := os.Geteuid() == 0 && p.User != nil && p.User.UID != 0
	return otherUser && len(p.Capabilities) == 0 && p.ContainerUser == nil
}

// switchUser gives the child a user and exactly that user's groups, and checks the result.
func (s *script) switchUser(u *isolation.User) {
	gid, uid, name := uintptr(u.GID), uintptr(u.UID), "user "+u.Name
	if os.Geteuid() == 0 { // the kernel denies setgroups in an unprivileged user namespace
		groups := make([]uint32, len(u.Groups)+1) // one more, so that an empty list has an address
		for i, g := range u.Groups {
			groups[i] = uint32(g)
		}
		s.add(required, sysSetgroups, name+": set groups", uintptr(len(u.Groups)), pin(s, &groups[0]))
	}
	s.add(required, sysSetresgid, name+": set group", gid, gid, gid)
	s.add(required, sysSetresuid, name+": set user", uid, uid, uid)
	s.expect(gid, sysGetegid, name+": the switch to this user had no effect")
	s.expect(uid, sysGeteuid, name+": the switch to this user had no effect")
}
