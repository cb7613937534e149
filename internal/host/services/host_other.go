//go:build !linux

package services

import (
	"context"
	"errors"
	"net"
	"net/netip"
)

var errUnsupported = errors.New("service discovery needs Linux")

// Supported says why this host cannot serve names.
func Supported() error { return errUnsupported }

// Remove has nothing to delete on this system.
func Remove(context.Context, string) error { return nil }

func prepareHost(*Config) (netip.Prefix, error)    { return netip.Prefix{}, errUnsupported }
func nft(context.Context, string) error            { return errUnsupported }
func forgetFlows([]frontend) error                 { return errUnsupported }
func forgetAttempts(map[netip.AddrPort]bool) error { return errUnsupported }
func unanswered(string) ([]netip.AddrPort, error)  { return nil, errUnsupported }
func findCgroups() (string, error)                 { return "", errUnsupported }
func hasFilterRules(string, bool) bool             { return true }
func portInUse(port) bool                          { return true }
func originalPort(*net.TCPConn) (uint16, error)    { return 0, errUnsupported }

// IsStandby is false on this system.
func IsStandby() bool { return false }

// RunStandby fails on this system.
func RunStandby() error { return errUnsupported }

type standby struct{}

func (*standby) alive() bool                    { return false }
func (*standby) stop()                          {}
func (*standby) activate()                      {}
func (*Server) startStandby() (*standby, error) { return nil, errUnsupported }
func (*Server) inheritSockets()                 {}
