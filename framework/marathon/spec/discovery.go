package spec

// ServesClients reports whether the app declares a port of its own, or has a check of its default
// port. Every app has that port, whether it listens on it or not.
func (a *App) ServesClients() bool {
	served := a.Served()
	return len(served) > 1 || len(served) == 1 && (served[0].Name != "default" || len(a.HealthChecks)+len(a.ReadinessChecks) > 0)
}
