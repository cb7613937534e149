package disk

// SandboxLimit returns how many bytes a prepared container may keep in its sandbox. It is 0 if no
// limit is enforced. It suits fetch.Config.DiskLimit.
func (i *Isolator) SandboxLimit(container string) (bytes int64) {
	i.held.With(container, func(h *held) {
		if limit := h.places[0].limit; !i.cfg.ReportOnly && limit != unlimited {
			bytes = int64(limit)
		}
	})
	return bytes
}
