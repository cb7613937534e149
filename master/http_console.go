package master

import (
	"net/http"

	"github.com/meros-project/meros/internal/masterhttp"
	"github.com/meros-project/meros/offer/access"
)

func (m *Master) consoleSource() masterhttp.ConsoleSource { return masterhttp.ConsoleSource{} }

type consoleState struct{}

// consolePrincipal authenticates a request by the console's cookie. It returns the zero Principal if
// there is no valid one.
func (m *Master) consolePrincipal(*http.Request) access.Principal { return access.Principal{} }
