package registry

import (
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
)

// IDs are sequential: "s-1", "s-2", ... for slaves and "f-1", "f-2", ... for frameworks. A number
// that was issued and has no record is therefore retired, and no list of retired IDs is needed.

func slaveID(n uint64) offer.SlaveID { return offer.SlaveID("s-" + strconv.FormatUint(n, 10)) }

func frameworkID(n uint64) offer.FrameworkID {
	return offer.FrameworkID("f-" + strconv.FormatUint(n, 10))
}

// SlaveNumber returns the number in a slave ID, and whether the ID has the registry's form.
func SlaveNumber(id offer.SlaveID) (uint64, bool) { return parseNumber("s-", string(id)) }

// FrameworkNumber returns the number in a framework ID, and whether the ID has the registry's form.
func FrameworkNumber(id offer.FrameworkID) (uint64, bool) { return parseNumber("f-", string(id)) }

func parseNumber(prefix, id string) (uint64, bool) {
	digits, ok := strings.CutPrefix(id, prefix)
	if !ok || digits == "" || len(digits) > 19 || digits[0] < '1' || digits[0] > '9' {
		return 0, false
	}
	var n uint64
	for i := 0; i < len(digits); i++ {
		c := digits[i]
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return n, true
}
