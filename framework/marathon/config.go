package marathon

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/meros-project/meros/framework"
	launcher "github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// Config of a Marathon. Store is required.
type Config struct {
	// Framework identifies the framework and the cluster for Run. With StandBy and a store.InCluster,
	// several processes stand by for each other. FailoverTimeout, which is how long apps keep running
	// without a leader, defaults to a week. Hostname defaults to the host of Address, and the default
	// Capabilities include GPUResources.
	Framework framework.Config
	// Store keeps everything that must outlive the process. Nothing else may be in it. Required.
	Store store.Store
	// Address is where others reach Handler, host:port. It is what clients are told about who leads. Framework.WebURL defaults to it, by which the other
	// instances know it. Defaults to empty: that is not known.
	Address string
	// Secrets knows the content behind the sources of secrets. It is called while an instance is launched and must not block. Defaults to none:
	// apps with secrets are refused.
	Secrets func(source string) ([]byte, error)
	// Probe makes the health and readiness checks that are not made by slaves, and calls done once, at once or later. Defaults to the network.
	Probe func(p Probe, done func(Probed))
	// Core bounds what there may be. Its Roles are those of Framework, its Seed is random if it is 0, and HasSecrets says itself. Defaults to its
	// defaults.
	Core core.Config
	// Placement says how places are chosen. Its Roles are those of Framework, and ReviveEvery defaults to 250 ms and Silence to 10 s here. Defaults to its
	// defaults.
	Placement launcher.Config
	// Origins are those whose pages may use the interface from a browser, such as https://ui.example.org; "*" lets all others read. Defaults to none.
	Origins []string
	// MaxListeners bounds those who listen to events. Defaults to 100.
	MaxListeners int
	// Logger defaults to none.
	Logger *slog.Logger
	// Level is that of Logger, for those who change it by a POST to /logging. Defaults to nil: nobody can.
	Level *slog.LevelVar
}

// Validate reports the first field with a value that is not allowed.
func (cfg Config) Validate() error {
	bad := func(field string, value any, allowed string) error {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("marathon: Config.%s %v: %s", field, value, allowed))
	}
	switch {
	case cfg.Store == nil:
		return bad("Store", "nil", "must be set")
	case cfg.Address != "" && (!strings.Contains(cfg.Address, ":") || strings.ContainsAny(cfg.Address, "/ ")):
		return bad("Address", fmt.Sprintf("%.60q", cfg.Address), "must be host:port")
	case cfg.MaxListeners < 0:
		return bad("MaxListeners", cfg.MaxListeners, "must not be negative, 0 for the default")
	}
	for i, o := range cfg.Origins {
		if err := http.NewCrossOriginProtection().AddTrustedOrigin(o); err != nil && o != "*" {
			return bad(fmt.Sprintf("Origins[%d]", i), fmt.Sprintf("%.60q", o), "must be like https://ui.example.org, or *")
		}
	}
	if err := cfg.Core.Validate(); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	return cfg.Placement.Validate()
}
