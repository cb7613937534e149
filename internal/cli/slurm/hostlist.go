package slurm

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/lazy"
)

// The limits of a host list.
const (
	maxHosts    = 65536
	maxHostName = 255
)

var (
	hostRange  = lazy.Regexp(`^(\d{1,9})(?:-(\d{1,9}))?$`)
	hostNumber = lazy.Regexp(`^(.*?)(\d{1,9})$`)
)

// expandHosts reads a list such as "a[01-03,7],b".
func expandHosts(text string) (hosts []string, err error) {
	bad := fmt.Errorf("must be up to %d host names and ranges, as in a[01-03,7],b", maxHosts)
	for _, item := range splitList(strings.Join(strings.Fields(text), ",")) {
		found := []string{""}
		for item != "" {
			plain, rest, ranged := strings.Cut(item, "[")
			ranges, after, closed := strings.Cut(rest, "]")
			if ranged != closed || strings.ContainsAny(plain, "],") {
				return nil, bad
			}
			endings := []string{plain}
			if ranged {
				endings = nil
				for r := range strings.SplitSeq(ranges, ",") {
					m := hostRange().FindStringSubmatch(r)
					if m == nil {
						return nil, bad
					}
					first, last := atoi(m[1]), atoi(r[strings.IndexByte(r, '-')+1:])
					if last < first || last-first+len(endings) >= maxHosts || len(plain) > maxHostName {
						return nil, bad
					}
					for n := first; n <= last; n++ {
						endings = append(endings, fmt.Sprintf("%s%0*d", plain, len(m[1]), n))
					}
				}
			}
			if len(endings) > (maxHosts-len(hosts))/len(found) || len(found[0])+len(endings[0]) > maxHostName {
				return nil, bad
			}
			var longer []string
			for _, start := range found {
				for _, ending := range endings {
					longer = append(longer, start+ending)
				}
			}
			found, item = longer, after
		}
		hosts = append(hosts, found...)
	}
	return hosts, nil
}

// compressHosts is the reverse of expandHosts. It keeps the order, so a job's first node stays first.
func compressHosts(hosts []string) string {
	if len(hosts) == 1 {
		return hosts[0]
	}
	var items []string
	for len(hosts) > 0 {
		var prefix string
		var numbers []string
		for _, host := range hosts {
			m := hostNumber().FindStringSubmatch(host)
			if m == nil || numbers != nil && m[1] != prefix {
				break
			}
			prefix, numbers = m[1], append(numbers, m[2])
		}
		if len(numbers) < 2 {
			items, hosts = append(items, hosts[0]), hosts[1:]
			continue
		}
		items, hosts = append(items, prefix+"["+joinRanges(numbers)+"]"), hosts[len(numbers):]
	}
	return strings.Join(items, ",")
}

// joinRanges writes numbers, which may have leading zeros, as in "01-03,7".
func joinRanges(numbers []string) string {
	var items []string
	for len(numbers) > 0 {
		n, item := 1, numbers[0]
		for n < len(numbers) && numbers[n] == fmt.Sprintf("%0*d", len(item), atoi(item)+n) {
			n++
		}
		if n > 1 {
			item += "-" + numbers[n-1]
		}
		items, numbers = append(items, item), numbers[n:]
	}
	return strings.Join(items, ",")
}

func texts(numbers []int) []string {
	all := make([]string, len(numbers))
	for i, n := range numbers {
		all[i] = strconv.Itoa(n)
	}
	return all
}
