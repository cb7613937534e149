package wording

import (
	"fmt"
)

// ByteSize formats a size in binary units.
func ByteSize(n int64) string {
	for i, unit := range []string{"GiB", "MiB", "KiB"} {
		if one := int64(1) << (30 - 10*i); n >= one {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(one), unit)
		}
	}
	return fmt.Sprint(n, " bytes")
}
