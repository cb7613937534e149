//go:build integration

package pairs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/tests/pairs/userprogram"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The runs leave out these combinations, or ask for them in another place. Each must be refused by name.
func TestExemptions_AreRefusedByName(t *testing.T) {
	function := must(userprogram.Script.Task("id", userprogram.Call{}))
	warm := must(userprogram.Script.With(task.Options{Warm: true}).Task("id", userprogram.Call{}))
	command := launcher.Task{Task: offer.Task{ID: "id", Resources: resource.Must("cpus:1;mem:128"), Command: offer.NewCommand("true")}}
	withEnvironment := func(t *launcher.Task) {
		t.Task.Command = &offer.Command{Environment: []offer.Variable{{Name: "COLOUR", Value: "green"}}}
	}

	for _, tc := range []struct {
		field string
		work  launcher.Task
		edit  func(*launcher.Task)
	}{
		{"Command", function, withEnvironment},
		{"Command", warm, withEnvironment},
		{"Image", warm, func(t *launcher.Task) { t.Task.Image = &offer.Image{Reference: "layout:/image"} }},
		{"Volumes", warm, func(t *launcher.Task) { t.Task.Volumes = []offer.Volume{{ContainerPath: "host", HostPath: "/srv"}} }},
		{"Network", warm, func(t *launcher.Task) { t.Task.Network = offer.NetworkBridge }},
		{"Hostname", warm, func(t *launcher.Task) { t.Task.Hostname = "box" }},
		{"Principal", warm, func(t *launcher.Task) { t.Task.Principal.Name = "own" }},
		{"ShareCgroups", command, func(t *launcher.Task) { t.Task.ShareCgroups = true }},
		{"Heartbeat", command, func(t *launcher.Task) { t.Heartbeat = time.Minute }},
		{"VolumesOnly", command, func(t *launcher.Task) { t.VolumesOnly = true }},
	} {
		require.NoError(t, launcher.ValidateTask(&tc.work, launcher.Config{}.Core))
		tc.edit(&tc.work)
		assert.Regexp(t, "(?i)"+tc.field, launcher.ValidateTask(&tc.work, launcher.Config{}.Core))
		assert.Regexp(t, "(?i)"+tc.field, controller.CheckTask(tc.work))
	}

	// These act in a launcher's queue, or are set by the controller.
	for field, edit := range map[string]func(*launcher.Task){
		"After":        func(t *launcher.Task) { t.After = []string{"other"} },
		"AfterAny":     func(t *launcher.Task) { t.AfterAny = []string{"other"} },
		"AfterFailure": func(t *launcher.Task) { t.AfterFailure = []string{"other"} },
		"Held":         func(t *launcher.Task) { t.Held = true },
		"Start":        func(t *launcher.Task) { t.Start = time.Unix(1, 0) },
		"Limit":        func(t *launcher.Task) { t.Limit = &launcher.Limit{Key: "key", Running: 1} },
		"Array":        func(t *launcher.Task) { t.Array = &launcher.Array{Last: 1} },
		"Home":         func(t *launcher.Task) { t.Home = "s-1" },
		"Attempts":     func(t *launcher.Task) { t.Attempts = 1 },
		"VolumeLabels": func(t *launcher.Task) { t.VolumeLabels = []resource.Label{{Key: "key"}} },
	} {
		work := command
		edit(&work)
		assert.ErrorContains(t, controller.CheckTask(work), field)
	}
}
