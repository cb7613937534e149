package work

func (v *volume) NeedsTarget() bool {
	return v.host.State == "gone" || v.State == "lost" && v.disk.Empty()
}
