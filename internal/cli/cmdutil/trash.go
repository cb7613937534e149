package cmdutil

// VolumeWayBack is what a command that destroys volumes says about undoing that.
const VolumeWayBack = "a slave keeps deleted data for up to a day by default, while its disk has room: " +
	"meros volumes lists the entries, and an operator gives one back with meros volumes recover VOLUME ENTRY"
