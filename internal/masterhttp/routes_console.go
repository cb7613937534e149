package masterhttp

// ConsoleSource is what the routes for the web console need from the master.
type ConsoleSource struct{}

func (h *handler) consoleRoutes() []route { return nil }
