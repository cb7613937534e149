//go:build !linux

package cgrouptree

// notifyOfPressure is for Linux.
func notifyOfPressure(string, int, uint64) (events <-chan struct{}, stop func()) {
	return nil, func() {}
}

// notify is for Linux.
func notify(string) (told <-chan struct{}, stop func()) { return nil, func() {} }
