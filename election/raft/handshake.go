package raft

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
)

// Each connection opens with the dialler's hello and the acceptor's answer. Each consists of 4
// bytes of magic, a u16 length and at most maxHello bytes of JSON.
const (
	helloMagic   = "MRF1"
	helloVersion = 1
	maxHello     = 2048
)

var (
	// ErrRefused is wrapped by the error of a connection between masters when one refuses the other.
	ErrRefused = errors.New("raft: connection refused")

	errOtherCluster = errors.New("not of this cluster")
	errUndecided    = errors.New("has not reached all of its bootstrap peers yet")
)

// A hello is what a node says about itself in the handshake. Its fields are a wire format.
type hello struct {
	Version       int      `json:"v"`
	Cluster       string   `json:"cluster"`
	Node          string   `json:"node"`
	Run           string   `json:"run"`               // random for each start of the node
	StartPosition position `json:"opening"`           // its term and last index at that start
	Recover       bool     `json:"recover,omitempty"` // it may have gone back: it has Config.Recover, or abstains
	Level         uint32   `json:"level,omitempty"`   // see Env.Level

	// These fields of an answer say why the dialler is refused.
	Refusal    string `json:"refusal,omitempty"`
	RolledBack bool   `json:"rolledBack,omitempty"`
	Expelled   bool   `json:"expelled,omitempty"`

	// BootstrapHash is the hash of the node's bootstrap proposal. Formed is true once the node
	// knows that every master in the proposal has made the same one.
	BootstrapHash string `json:"meeting,omitempty"`
	Formed        bool   `json:"formed,omitempty"`

	// At is the end of the node's log, and Identity is Env.Identity. A probe sends neither.
	At       position `json:"at"`
	Identity string   `json:"identity,omitempty"`

	// Vacancy says why the node has no leader. It is empty if it has one.
	Vacancy string `json:"vacancy,omitempty"`
	// Stalled is true if the node's disk has stalled in the last minute.
	Stalled bool `json:"stalled,omitempty"`
	// Abstains is true while the node refuses to vote; see empty_start.go.
	Abstains bool `json:"abstains,omitempty"`
}

func writeHello(w io.Writer, h hello) error {
	if len(h.Refusal) > 512 {
		h.Refusal = h.Refusal[:512]
	}
	body, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if len(body) > maxHello {
		return fmt.Errorf("raft: hello has %d bytes, at most %d are allowed", len(body), maxHello)
	}
	b := binary.BigEndian.AppendUint16([]byte(helloMagic), uint16(len(body)))
	_, err = w.Write(append(b, body...))
	return err
}

func readHello(r io.Reader) (hello, error) {
	var h hello
	var head [6]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, err
	}
	if string(head[:4]) != helloMagic {
		return h, fmt.Errorf("%w: it sent %q, but a master's handshake begins with %q", ErrRefused, head[:4], helloMagic)
	}
	n := int(binary.BigEndian.Uint16(head[4:]))
	if n > maxHello {
		return h, fmt.Errorf("%w: its hello has %d bytes, at most %d are allowed", ErrRefused, n, maxHello)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return h, err
	}
	if err := json.Unmarshal(body, &h); err != nil {
		return h, fmt.Errorf("%w: its hello is malformed: %v", ErrRefused, err)
	}
	if len(h.Cluster) > maxName || len(h.Node) > maxName || len(h.Run) > maxName || len(h.Identity) > 2*maxName {
		return h, fmt.Errorf("%w: a name in its hello has more than %d bytes", ErrRefused, maxName)
	}
	return h, nil
}

// A handshaker decides which nodes this one talks to. Only connections that pass it reach the
// library.
type handshaker struct {
	self  hello
	guard *rollbackGuard
	// members returns the addresses of the latest configuration by ID. It is empty while this node
	// waits to be added.
	members func() map[string]string
	// expelled holds the nodes that RecoverQuorum removed. They may have been added again since.
	expelled map[string]bool
	// proposal is nil without Config.Meet.
	proposal *bootstrapProposal
	// undecided is true while a node without a log asks its peers. Every connection is refused
	// meanwhile, and self's StartPosition and Recover may still change.
	undecided atomic.Bool
	// lastEntry returns the term and the index of the log's last entry.
	lastEntry func() position
	// identity returns the cluster's identity, or "" if it is not known.
	identity func() string
	// status returns hello.Vacancy and hello.Stalled. It may be nil.
	status func() (string, bool)
	// votes knows whether this node abstains. It may be nil.
	votes *voteStore
}

// currentHello returns this node's hello, with the present end of its log.
func (hs *handshaker) currentHello() hello {
	h := hs.self
	h.At, h.Identity = hs.lastEntry(), hs.identity()
	h.Abstains = hs.votes.isAbstaining()
	if hs.status != nil {
		h.Vacancy, h.Stalled = hs.status()
	}
	return h
}

// isAhead reports whether a log that ends at last is more up to date than this node's. A member's log
// holds the entry that added it, so a member that joined while this node was away is ahead. A node
// that was removed and has not heard of it is not.
func (hs *handshaker) isAhead(last position) bool { return last.after(hs.lastEntry()) }

// after reports whether a log that ends at m is more up to date than one that ends at o.
func (m position) after(o position) bool {
	return m.Term > o.Term || m.Term == o.Term && m.Index > o.Index
}

// checkPeer returns an error if this node must not talk to the sender of a hello. Both ends of a
// connection call it.
func (hs *handshaker) checkPeer(other hello) error {
	switch {
	case other.Version != helloVersion:
		return fmt.Errorf("%w: node %s speaks version %d, this node %s speaks %d", ErrRefused, other.Node, other.Version, hs.self.Node, helloVersion)
	case other.Cluster != hs.self.Cluster:
		return fmt.Errorf("%w: %w: node %s belongs to cluster %q, but this node %s belongs to %q", ErrRefused, errOtherCluster,
			other.Node, other.Cluster, hs.self.Node, hs.self.Cluster)
	case other.Node == hs.self.Node && other.Run != hs.self.Run:
		return fmt.Errorf("%w: two masters have the id %s", ErrRefused, other.Node)
	}
	members := hs.members()
	if _, known := members[other.Node]; !known && len(members) > 0 {
		// An unknown node may have joined while this one was away. It is admitted if it knows the
		// cluster's identity, which is random and only in the state of members. An ID proves
		// nothing, because it is derived from an address. This node cannot ask the members that it
		// knows, because they may be gone for good.
		switch {
		case hs.expelled[other.Node]:
			return fmt.Errorf("%w: %w: node %s must start with an empty data directory and join again", ErrRefused, ErrExpelled, other.Node)
		case other.Identity == "" || other.Identity != hs.identity() || !hs.isAhead(other.At):
			return fmt.Errorf("%w: node %q is not in the configuration that node %s has", ErrRefused, other.Node, hs.self.Node)
		}
	}
	hs.guard.recordLevel(other.Node, other.Level)
	return hs.guard.checkPeer(other.Node, other.Run, other.StartPosition, other.Recover)
}

// accept performs the acceptor's half of the handshake. It sends a refused dialler the reason.
func (hs *handshaker) accept(conn net.Conn) (hello, error) {
	other, err := readHello(conn)
	if err != nil {
		return other, err
	}
	var answer hello
	if self := &hs.self; hs.undecided.Load() {
		answer = hello{Version: self.Version, Cluster: self.Cluster, Node: self.Node, Run: self.Run, Level: self.Level, BootstrapHash: self.BootstrapHash}
		err = fmt.Errorf("%w: node %s %w", ErrRefused, self.Node, errUndecided)
	} else {
		answer = hs.currentHello()
		answer.Formed = hs.proposal != nil
		err = hs.checkPeer(other)
	}
	if err != nil {
		answer.Refusal = err.Error()
		answer.RolledBack, answer.Expelled = errors.Is(err, ErrRolledBack), errors.Is(err, ErrExpelled)
	}
	return other, errors.Join(err, writeHello(conn, answer))
}

// dial performs the dialler's half of the handshake with the member id at address.
func (hs *handshaker) dial(conn net.Conn, id, address string) (hello, error) {
	if err := writeHello(conn, hs.currentHello()); err != nil {
		return hello{}, err
	}
	other, err := readHello(conn)
	if err != nil {
		return other, err
	}
	if other.Refusal != "" {
		err := fmt.Errorf("%w by node %s at %s: %s", ErrRefused, other.Node, address, other.Refusal)
		switch {
		case other.RolledBack:
			return other, errors.Join(ErrRolledBack, err)
		case other.Expelled:
			return other, errors.Join(ErrExpelled, err)
		}
		return other, err
	}
	if err := hs.checkPeer(other); err != nil {
		return other, err
	}
	if other.Node != id {
		return other, fmt.Errorf("%w: the node at %s is %q, but the configuration expects %q", ErrRefused, address, other.Node, id)
	}
	return other, nil
}
