package launcher_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

func TestHostsVariable_NamesTheHostOfASlaveThatSharesIt(t *testing.T) {
	hosts := map[string]string{} // by command
	slaves := []frameworktest.SlaveGroup{{Attributes: []offer.Attribute{{Name: "meros.host", Text: "node7"}}}}
	frameworktest.Run(t, frameworktest.Config{Seeds: 1, SlaveGroups: slaves, Runs: upTo20Seconds}, func() framework.Scheduler {
		var cfg launcher.Config
		cfg.Prepare = func(task *offer.Task, _ launcher.Placed) error {
			hosts[task.Command.Value] = task.Command.Environment[0].Value
			return nil
		}
		l := start(t, cfg, newDiary())
		for _, program := range []string{"true", jobvars.SlurmAgent} {
			x := command(program, "cpus:1;mem:100")
			x.Task.Command = &offer.Command{Value: program, Environment: []offer.Variable{{Name: core.HostsVariable}}}
			require.NoError(t, l.Submit(x))
		}
		return l
	})
	require.Equal(t, map[string]string{"true": "node7", jobvars.SlurmAgent: "s1"}, hosts)
}
