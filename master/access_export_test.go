package master

import "net"

// DecodePolicy reads the stored form of a policy.
var DecodePolicy = decodePolicy

// WithoutTasks filters a listener as that of the elector is filtered.
func (m *Master) WithoutTasks(ln net.Listener) net.Listener { return m.withoutTasks(ln) }
