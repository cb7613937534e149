package slavecore

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// fromMaster accepts a message only from this cluster and from the highest leader epoch seen (L1).
// Messages of a new epoch are held until the epoch is on disk.
func (c *Core) fromMaster(ev FromMaster) {
	r := &c.registration
	env := &ev.Envelope
	if ev.Conn != r.conn || !r.linked || env.Message == nil {
		return
	}
	if _, ok := env.Message.(*message.Leader); ok { // a follower's redirect has no epoch
		c.reconnect(offer.ReasonNotLeader, "slave: the master does not lead")
		return
	}
	if c.cluster != "" && env.Cluster != c.cluster {
		text := fmt.Sprintf("slave: message from cluster %.60q, but this slave belongs to %q", env.Cluster, c.cluster)
		c.note("other cluster", "", "", offer.ReasonWrongCluster, text)
		c.reconnect(offer.ReasonWrongCluster, text)
		return
	}
	if env.Reign < c.reign {
		text := fmt.Sprintf("slave: message of reign %d, but reign %d was seen", env.Reign, c.reign)
		c.note("old reign", "", "", offer.ReasonOldReign, text)
		c.reconnect(offer.ReasonOldReign, text)
		return
	}
	if !c.noteMasterContact(env.Message) {
		return
	}
	if env.Reign > c.reign {
		c.reign = env.Reign
		c.reignWrites++
		c.persist(&Reign{Reign: env.Reign}, continuation{kind: thenReign})
	}
	if c.reignWrites > 0 && !c.bypassesDisk(env.Message) {
		if len(c.held) >= c.cfg.MaxHeld {
			c.reconnect(offer.ReasonLimitReached, "slave: too many messages wait for the disk")
			return
		}
		held := *env
		c.held = append(c.held, &held)
		return
	}
	c.dispatch(env.Cluster, env.Message)
}

func (c *Core) reignOnDisk() {
	c.reignWrites--
	if c.reignWrites == 0 && c.heldExpired { // the next registration settles what was held
		c.reconnect(offer.ReasonDiskFailed, "slave: a launch has waited too long for the disk")
	}
	c.releaseHeld()
}

// bypassesDisk reports whether a message of a new epoch is handled before the epoch is on disk. A
// slave with a stalled disk must not lose its leases and endpoints to an election. These messages
// start, end and acknowledge nothing.
func (c *Core) bypassesDisk(m message.Message) bool {
	if c.self.condition < message.Stalled {
		return false
	}
	switch m := m.(type) {
	case *message.SlaveRegistered:
		return c.slave.ID != "" && len(m.Reconcile) == 0
	case *message.Ping:
		return m.Connected
	case *message.Renewed, *message.Services:
		return c.registration.registered
	}
	return false
}

// releaseHeld dispatches the held messages that no longer have to wait.
func (c *Core) releaseHeld() {
	held := c.held
	c.held = nil
	for _, env := range held {
		switch {
		case !c.registration.linked || env.Reign != c.reign || c.stopped:
		case c.reignWrites > 0 && !c.bypassesDisk(env.Message):
			c.held = append(c.held, env)
		default:
			c.dispatch(env.Cluster, env.Message)
		}
	}
}

func (c *Core) dispatch(cluster offer.ClusterID, m message.Message) {
	switch m := m.(type) {
	case *message.SlaveRegistered:
		c.handleRegistered(cluster, m)
		return
	case *message.SlaveRefused:
		c.refused(m)
		return
	case *message.Ping:
		c.pinged(m)
		return
	}
	if !c.registration.registered {
		c.note("not registered", "", "", offer.ReasonSlaveUnknown, fmt.Sprintf("message of kind %d before the registration", m.Kind()))
		return
	}
	switch m := m.(type) {
	case *message.Launch:
		c.launch(m)
	case *message.Kill:
		c.kill(m)
	case *message.StatusAck:
		c.acknowledged(m)
	case *message.Apply:
		c.apply(m)
	case *message.OperationAck:
		c.operationAcknowledged(m)
	case *message.Resend:
		c.resendUpdates(m.Framework)
	case *message.FrameworkShutdown:
		c.shutdownFramework(m.Framework)
	case *message.ExecutorShutdown:
		c.shutdownExecutor(m)
	case *message.ToExecutor:
		c.toExecutor(m)
	case *message.Drain:
		c.drain(m.Config)
	case *message.TaskReady:
		c.taskReady(m)
	case *message.Services:
		if c.followsServices() {
			c.emit(UpdateServices{m})
		}
	case *message.Renewed:
		c.renewed(m)
	default:
		c.note("unknown message", "", "", offer.ReasonUnsupported, fmt.Sprintf("message of kind %d", m.Kind()))
	}
}
