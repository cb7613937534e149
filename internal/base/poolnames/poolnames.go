// Package poolnames has the attributes and the label of package master/pool, for the packages that
// act on them and may not import it.
package poolnames

// The attributes of a pool's slaves.
const (
	Pool        = "meros.pool"
	Machine     = "meros.machine"
	Reclaimable = "meros.reclaimable"
)

// EverySlave is the key of the label of tasks that do not keep a machine busy.
const EverySlave = "meros.every-slave"
