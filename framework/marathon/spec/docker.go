package spec

import (
	"errors"
	"fmt"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/internal/base/fielderr"
)

// Docker names an image and says how to run it.
type Docker struct {
	Image string `json:"image"`
	// ForcePullImage fails the launch if the registry cannot confirm the cached image.
	ForcePullImage bool `json:"forcePullImage,omitempty"`
	// Parameters is nil without any. It is a pointer so that Docker stays comparable.
	Parameters *[]Parameter `json:"parameters,omitempty"`
}

// A Parameter is an option of `docker run`, without its dashes.
type Parameter struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// docker reads an image, and the network settings that older clients put beside it.
func (o *object) docker() (d *Docker, network string, mappings []Mapping) {
	d = &Docker{}
	o.text("image", &d.Image)
	o.text("network", &network)
	o.mappings(&mappings)
	var privileged bool
	if o.flag("privileged", &privileged) && privileged {
		o.add(o.path+"/privileged", "is true, must be false")
	}
	var parameters []Parameter
	o.objects("parameters", func(o *object) { parameters = append(parameters, o.parameter()) })
	if len(parameters) > maxList {
		o.add(o.path+"/parameters", "has %d, must have at most %d", len(parameters), maxList)
	} else if len(parameters) > 0 {
		d.Parameters = &parameters
	}
	o.flag("forcePullImage", &d.ForcePullImage)
	if _, there := o.take("pullConfig"); there {
		o.add(o.path+"/pullConfig", "is set, must not be: slaves have the credentials of their registries")
	}
	return d, network, mappings
}

func (o *object) parameter() (p Parameter) {
	var value lenient.Text
	o.text("key", &p.Key)
	read(o, "value", &value, "a string")
	p.Value = string(value)
	switch err := new(lenient.Docker).Set(p.Key, p.Value); {
	case errors.Is(err, lenient.ErrIgnored):
		o.ignored(o.path, fmt.Sprintf("sets %s, but a task's output goes to its sandbox", p.Key))
	case err != nil:
		o.add(o.path, "%s %v", fielderr.Clip(p.Key), err)
	}
	return p
}

// dockerOptions returns what the app's Docker parameters ask for.
func (a *App) dockerOptions() (options lenient.Docker) {
	if a.Container != nil && a.Container.Docker != nil && a.Container.Docker.Parameters != nil {
		for _, p := range *a.Container.Docker.Parameters {
			_ = options.Set(p.Key, p.Value) // checked when the app was accepted
		}
	}
	return options
}
