package masterhttp

// CLISource is what the routes for the command line need from the master.
type CLISource struct{}

func (h *handler) cliRoutes() []route { return nil }
