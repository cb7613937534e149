// Package unpack extracts untrusted archives into a directory and never writes outside it. It
// reads zip and tar, plain or compressed with gzip, bzip2, xz or zstd.
//
// Every entry is written through an os.Root. The archive is refused if an entry's name is absolute
// or contains "..", if its parent is not a real directory, or if it is a device, a fifo or a
// socket. A symbolic link must resolve inside the directory however it is followed, unless
// [Options].AbsoluteLinks allows absolute ones. Existing files are replaced and never written through,
// and setuid bits are stripped. The number of entries, their size and the compression ratio are bounded.
//
// [Options].Rootfs relaxes these rules for an image's layer, whose links are followed only inside
// a container: links may point anywhere, absolute names start at the directory, a hard link may
// name a symbolic link, and devices are left out. With [Options].FollowLinks, an entry may lie below a link.
//
// The memory that an xz archive asks for is checked for its first block only. Unpack such archives
// in a process with a memory limit, as package fetch does.
package unpack
