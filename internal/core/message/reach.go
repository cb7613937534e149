package message

import "time"

// Masters tells a slave where to report when it cannot reach the leader. The master's shell adds it
// to a core's messages, and the slave's shell reads it.
type Masters struct {
	Addresses    []string
	PingInterval time.Duration
	// Survey asks the slave to report although it reaches the leader.
	Survey bool
	// Spread is the time over which slaves spread their dials after a failure. It is zero in a small
	// cluster.
	Spread time.Duration
}

// Reach is a master's evidence for a hand-over of the leadership.
type Reach struct {
	Masters int  // the voters that it reaches, itself included
	Slaves  int  // the slaves that reach it
	Stalled bool // its disk has stalled in the last minute
	// Handovers counts the recent hand-overs that it knows of, and SinceHandover is the age of the
	// last one.
	Handovers     int
	SinceHandover time.Duration
}
