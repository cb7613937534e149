package mastercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSlaveReplaced_Problems(t *testing.T) {
	for name, c := range map[string]struct{ old, successor, want string }{
		"Replaced":       {"h1 cpus:1", "h1 cpus:1", "slave-replaced info"},
		"WithVolumes":    {"h1 disk:10(db,v)", "h1 cpus:1", "slave-replaced warning"},
		"AnotherPort":    {"h1 cpus:1", "h1 cpus:1 address=h1:6000", "slave-silent warning"},
		"AnotherHost":    {"h1 cpus:1", "h2 cpus:1 address=h1:5051", "slave-silent warning"},
		"BothOnLoopback": {"h1 cpus:1 address=127.0.0.1:5051", "h1 cpus:1 address=127.0.0.1:5051", "slave-silent warning"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			for _, line := range []string{"c1 register " + c.old, "c1 closes", "c2 register " + c.successor + " nonce=new", "idle 1s"} {
				w.line(line)
			}
			problems := w.core.View().Problems()
			require.Len(t, problems, 1)
			require.Equal(t, c.want, fmt.Sprint(problems[0].Code, " ", problems[0].Severity))
		})
	}
}
