package masterhttp

// CompatSource is what the routes for Mesos compatibility need from the master.
type CompatSource struct{}

func (h *handler) compatRoutes() []route { return nil }
