package framework_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/taskcases"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestValidateOperation_NamesNestedFields(t *testing.T) {
	for want, task := range map[string]offer.Task{
		`image.reference: is empty`:           {Image: &offer.Image{}},
		`image.reference: "a b": contains`:    {Image: &offer.Image{Reference: "a b"}},
		`volumes[0].shared: "..": names`:      {Volumes: []offer.Volume{{ContainerPath: "v", Shared: ".."}}},
		`volumes[0].hostPath: 0 of`:           {Volumes: []offer.Volume{{ContainerPath: "v"}}},
		`hostname: "-": the label`:            {Hostname: "-"},
		`secrets[0].name: secret "": is not`:  {Secrets: []offer.SecretRef{{}}},
		`secrets[0].path: "/proc": is /proc`:  {Secrets: []offer.SecretRef{{Name: "s", Path: "/proc"}}},
		`secrets[0].owner: "x": is not valid`: {Secrets: []offer.SecretRef{{Name: "s", Path: "p", Owner: "x"}}},
		`ports[0].container: is 0`:            {Network: offer.NetworkBridge, Ports: []offer.PortMapping{{}}},
		`check.kind 0: is not`:                {Check: &offer.Check{}},
		`priority: 2000000: is out`:           {Priority: 2_000_000},
		`gang: `:                              {Gang: strings.Repeat("g", offer.MaxText+1)},
		`budget: name`:                        {Budget: offer.Budget{Name: "\x00"}},
		`budget: min running -1: is out`:      {Budget: offer.Budget{MinRunning: -1}},
		`streams.outputBytes: 1: must`:        {Streams: &offer.Streams{OutputBytes: 1}},
	} {
		task.ID, task.Function, task.Resources = "t", "f", resource.Must("cpus:1")
		assert.ErrorContains(t, acceptOne(t, nil, offer.Launch(task)), "operations[0].tasks[0]."+want)
	}
}

func TestTaskCases(t *testing.T) {
	taskcases.Run(t, func(task offer.Task) string {
		if err := acceptOne(t, nil, offer.Launch(task)); err != nil {
			return err.Error()
		}
		return ""
	})
}
