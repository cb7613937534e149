package fetch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestSlots_AreSharedFairly(t *testing.T) {
	// A letter is a request of that role. Role x has its own framework, as has y.
	frameworks := map[rune]offer.FrameworkID{'x': "x", 'y': "y"}
	for name, c := range map[string]struct {
		total    int
		requests string
		leave    []int // indexes of requests
		holders  string
	}{
		"a tenant gets half":             {4, "aaaa", nil, "aa.."},
		"only a first slot exceeds half": {8, "aaaabb", nil, "aaaab."},
		"other frameworks keep some":     {4, "abcdx", nil, "abc.x"},
		"the total holds":                {4, "xxyya", nil, "xxyy."},
		"the fewest go first":            {4, "xxxyya", []int{0}, ".x.yya"},
		"equals take turns":              {1, "aaaab", []int{0, 1}, "....b"},
		"a waiter frees no slot":         {1, "aaa", []int{1}, "a.."},
		"a waiter that left is skipped":  {1, "abc", []int{1, 0}, "..c"},
	} {
		t.Run(name, func(t *testing.T) {
			q := &slots{total: c.total}
			granted := make([]chan struct{}, len(c.requests))
			leave := make([]func(), len(c.requests))
			for i, role := range c.requests {
				granted[i], leave[i] = q.enqueue(tenant{framework: frameworks[role], role: string(role)})
			}
			for _, i := range c.leave {
				leave[i]()
				granted[i] = nil
			}

			holders := []byte(c.requests)
			for i := range holders {
				select {
				case <-granted[i]:
				default:
					holders[i] = '.'
				}
			}
			require.Equal(t, c.holders, string(holders))
		})
	}
}
