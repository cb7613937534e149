package hosted

// Bundled is embedded in the schedulers of this module, which track their own tasks. A session treats
// them as if framework.Config.StoresAttempts were set, also when a user's type embeds one.
type Bundled struct{}

func (Bundled) bundled() {}

// IsBundled reports whether a scheduler embeds Bundled.
func IsBundled(scheduler any) bool {
	_, is := scheduler.(interface{ bundled() })
	return is
}
