// Package frameworknames has the names by which the cluster recognizes the frameworks that run tasks
// for others, and the apps that Marathon's IDs stand for.
package frameworknames

import "strings"

const (
	// Marathon and Chronos are the framework names by which clients and the console find them.
	Marathon = "marathon"
	Chronos  = "chronos"
	// Batch is the name and the principal of the launcher that the leading master runs for meros
	// submit. No other framework may have either.
	Batch = "meros-batch"
)

// KindLabel is the key of the label by which a controller says that it serves the kind of its own
// name. Under an access policy, only the principals for which that name is reserved may have it.
const KindLabel = "meros.kind"

// SharesTasks reports whether the framework of a name runs tasks for others, who may then see and
// read theirs.
func SharesTasks(framework string) bool {
	return framework == Marathon || framework == Chronos || framework == Batch
}

// AppOfTask returns the app or pod that the ID of a Marathon task names, as in "team_web.UUID", or "".
func AppOfTask(id string) string {
	// From the right, because a part of the app's ID may look like a UUID. So may a container's
	// name, but the result then has a suffix that only Marathon chooses.
	parts := strings.Split(id, ".")
	for i := len(parts) - 1; i > 0; i-- {
		if len(parts[i]) == 36 && strings.Count(parts[i], "-") == 4 {
			return "/" + strings.ReplaceAll(strings.Join(parts[:i], "."), "_", "/")
		}
	}
	return ""
}

// AppOfVolume returns the Marathon app or pod that a persistent volume's ID names, or "" if the ID
// does not have the form that Marathon gives it. Any framework can choose such an ID.
func AppOfVolume(id string) string {
	app := AppOfTask(id)
	if strings.ContainsAny(app, "~:") { // a controller's, or a job's
		return ""
	}
	return app
}
