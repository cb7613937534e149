// Package image turns OCI images into the root directories of containers. An image comes from a
// registry, from a directory in OCI layout, or from a tarball of such a directory or of `docker save`.
//
// # Root directories
//
// The [Isolator] mounts an image's layers under overlayfs, with a private directory on top for what
// the container writes. Where overlayfs does not work, the container gets a copy. The isolator puts
// the directory's path into the plan, with the image's command, working directory, environment, user
// and stop signal, unless the task sets them.
//
// If the plan offers a user namespace, the image's user runs in it. The layers keep their owners on
// disk and are shown through an ID-mapped mount. Where overlayfs cannot use one, as before Linux 5.19,
// the container gets a copy with shifted owners.
//
// Without root, all files belong to the slave's user, whom the container sees as the image's user. The
// container then mounts the overlay itself.
//
// # The store
//
// The store holds each layer once, unpacked, for all images and containers that share it. A layer is
// checked against both its digests, compressed and uncompressed, before it is used. Devices and fifos
// are left out, extended attributes such as file capabilities are dropped, and setuid bits are
// stripped unless [StoreConfig].Setuid is set. Whiteouts are recorded beside the layer for copying
// and, where possible, in the form that overlayfs reads. A directory that a layer has no entry for
// keeps the owner and mode of the layers below. A download that is cut off is resumed three times.
//
// Images are untrusted, so a separate process parses them: the puller, a copy of the host program
// entered through [Main] and confined like the fetcher of package fetch. It can write to one
// directory, and keeps only the capabilities that setting owners takes. It ends with the slave, with
// a kill of the task, and at its timeout.
//
// An image stays while a container uses it, also across restarts of the slave. When the store
// exceeds its size, the least recently used images are removed with the layers that only they need.
// If all are in use, the new image is refused. A failed pull leaves only its complete layers, which
// the next attempt reuses.
//
// # Registries and mirrors
//
// From a multi-platform image the slave takes its architecture's baseline (amd64/v1, arm64/v8,
// arm/v7) or lower, unless it is given a platform.
//
// A refusal, such as 401 or 403, fails the task even if the image is cached. But if the registry
// answers 404 for a cached tag, the default policy logs a warning and uses the cached image.
//
// A request that times out or gets 429 or 5xx is retried five times, with Retry-After honoured up to
// 30 s. So is a refused connection, unless a cached image or another source will do.
//
// The lookup of a cached tag is a HEAD request, which Docker Hub does not count as a pull. Tasks
// that start together on a slave share lookups and one pull.
//
// A download that is cut off, or silent for a minute, is resumed up to three times.
//
// Mirrors are tried in order, and then the registry. The slave goes on to the next source after any
// failure, if a manifest takes over 30 s (10 s where a cached image would do), or if a layer stalls
// for 15 s. Requests name the registry in the query, as in ?ns=docker.io, so one mirror can serve
// several registries.
package image
