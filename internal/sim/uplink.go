package sim

import "time"

// An uplink is what slaves and frameworks have in common beyond a node: one connection to the leader,
// and one timer for their core.
type uplink struct {
	conn    *link
	connNo  uint64
	dialing bool
	tickAt  int64 // zero: none is set
}

// dialLeader makes one attempt to connect c to the leader, unless it is connected or tries already.
// It calls neither function if the process has ended meanwhile.
func (u *uplink) dialLeader(c client, failed, connected func()) {
	n := c.self()
	if u.dialing || u.conn != nil || !n.alive {
		return
	}
	u.dialing = true
	life := n.life
	n.w.after(n.patience(), func() {
		if n.life != life {
			return
		}
		n.w.dial(c, n.w.detect(), func(l *link) {
			if n.life != life {
				if l != nil {
					l.sever(time.Millisecond)
				}
				return
			}
			u.dialing = false
			if l == nil {
				failed()
				return
			}
			u.conn = l
			u.connNo++
			connected()
		})
	})
}

// dropConn severs the connection, if there is one.
func (u *uplink) dropConn(notice time.Duration) {
	if u.conn != nil {
		u.conn.sever(notice)
		u.conn = nil
	}
}

// setTimer calls tick at a core's deadline, unless an earlier tick is set or the process ends first.
func (u *uplink) setTimer(n *node, deadline time.Time, tick func()) {
	if deadline.IsZero() {
		return
	}
	due := max(n.when(deadline), n.w.ns)
	if u.tickAt != 0 && due >= u.tickAt {
		return
	}
	u.tickAt = due
	life := n.life
	n.w.atNS(due, func() {
		if n.life == life && u.tickAt == due {
			u.tickAt = 0
			tick()
		}
	})
}
