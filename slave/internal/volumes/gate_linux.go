package volumes

import (
	"encoding/binary"
	"os"

	"golang.org/x/sys/unix"
)

// restrictTraversal closes a directory in one step, but lets some users pass through it. Their IDs
// must ascend. The format is that of linux/posix_acl_xattr.h.
func restrictTraversal(dir string, users []int) error {
	const (
		version                               = 2
		owner, namedUser, group, mask, others = 0x01, 0x02, 0x04, 0x10, 0x20
		none, search, all                     = 0, 1, 7
		noID                                  = -1
	)
	acl := binary.LittleEndian.AppendUint32(nil, version)
	add := func(tag, permissions uint16, id int) {
		acl = binary.LittleEndian.AppendUint16(acl, tag)
		acl = binary.LittleEndian.AppendUint16(acl, permissions)
		acl = binary.LittleEndian.AppendUint32(acl, uint32(id))
	}
	add(owner, all, noID)
	for _, uid := range users {
		add(namedUser, search, uid)
	}
	add(group, none, noID)
	add(mask, search, noID)
	add(others, none, noID)
	return os.NewSyscallError("set an ACL", unix.Setxattr(dir, "system.posix_acl_access", acl, 0))
}
