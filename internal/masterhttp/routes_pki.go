package masterhttp

// PKISource is what the routes for tokens and certificates need from the master.
type PKISource struct{}

func (h *handler) pkiRoutes() []route { return nil }
