package clustertest

import (
	"net"
	"strconv"
	"testing"
)

// Each slave offers one block of ports. All lie below those that Linux gives to connections.
const (
	blockSize  = 100
	blocks     = 200
	lowestPort = 12700
	firstBlock = (31000 - lowestPort) / blockSize // a cluster that is alone gets the usual ports
	// Whoever listens on lowestLock+n has block n. That holds across processes, and ends with them.
	lowestLock = lowestPort - blocks
)

// claimPorts returns the first port of a block for each slave, and keeps other clusters from these
// until the test ends. Slaves share blocks only if too few are free.
func claimPorts(t testing.TB, slaves int) (firstPorts []int) {
	for try := 0; len(firstPorts) < slaves; try++ {
		block := (firstBlock + try) % blocks
		lock, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(lowestLock+block))
		if err == nil {
			t.Cleanup(func() { _ = lock.Close() })
		}
		if err == nil || try >= blocks {
			firstPorts = append(firstPorts, lowestPort+block*blockSize)
		}
	}
	return firstPorts
}
