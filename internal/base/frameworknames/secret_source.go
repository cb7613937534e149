package frameworknames

import (
	"slices"
	"strings"
)

// SecretSourcesVariable is the environment variable in which Marathon lists, one on each line, the
// sources of the secrets whose values it has put into a task. The slave decides by them who may enter it.
const SecretSourcesVariable = "MEROS_SECRET_SOURCES"

// AppOfSecret is the name under which a policy sees such a source: team/db is /team/db. A source that
// could lead elsewhere is only for those who may view everything.
func AppOfSecret(source string) string {
	if slices.Contains(strings.Split(source, "/"), "..") {
		return ""
	}
	return "/" + strings.TrimPrefix(source, "/")
}
