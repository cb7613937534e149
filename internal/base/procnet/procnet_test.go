package procnet

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAddressesAreReadAsTheKernelWritesThem(t *testing.T) {
	seen := map[[2]netip.AddrPort]Owner{}
	words := func(b ...uint32) (s string) { // each is written as a number, in whatever order the machine has its bytes
		for _, w := range b {
			var as [4]byte
			binary.BigEndian.PutUint32(as[:], w)
			s += fmt.Sprintf("%08X", binary.NativeEndian.Uint32(as[:]))
		}
		return s
	}
	line := func(local, remote string, uid, inode int) string {
		return fmt.Sprintf("   0: %s:9C40 %s:13BB 01 00000000:00000000 00:00000000 00000000 %d 0 %d 1 0 20 4 30 10 -1\n", local, remote, uid, inode)
	}
	loopback := words(0x7f000001)
	readOwners(strings.NewReader("  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n"+
		line(loopback, loopback, 65534, 7)+line(words(0x7f000002), loopback, 0, 0)+line(words(0, 0, 0xffff, 0x7f000003), words(0, 0, 0xffff, 0x7f000001), 1000, 8)+
		line(words(0x20010db8, 0, 0, 1), words(0x20010db8, 0, 0, 2), 5, 9)+"bad\n"), 5051, seen)
	pair := func(from, to string) [2]netip.AddrPort {
		return [2]netip.AddrPort{netip.MustParseAddrPort(from), netip.MustParseAddrPort(to)}
	}
	require.Equal(t, map[[2]netip.AddrPort]Owner{pair("127.0.0.1:40000", "127.0.0.1:5051"): {65534, 7}, pair("127.0.0.3:40000", "127.0.0.1:5051"): {1000, 8},
		pair("[2001:db8::1]:40000", "[2001:db8::2]:5051"): {5, 9}}, seen)
}
