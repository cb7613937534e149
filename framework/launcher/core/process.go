package core

// A Process gives a command a working directory and output files outside its sandbox, usually on a
// file system that the slaves share. They are opened inside the container, as the command's user.
// The attempt fails with exit status 200 if the directory cannot be entered, and with 209 if a file
// cannot be opened.
//
// Stdout and Stderr are relative to Directory, and may have these patterns. A width, as in %4a, pads
// a number with zeros.
//
//	%j  the ID of the task, or of its group   %x  the task's name
//	%A  the ID of its array, or else as %j    %N  the slave's host name
//	%a  its index in the array, or 0          %r  the number of the attempt
//	%t  its rank in the group, or 0           %%  a percent sign
type Process struct {
	// Directory is absolute. Empty means the sandbox, or that of the image.
	Directory string `json:",omitempty"`
	// Stdout is a file for the output. Empty leaves it in the sandbox.
	Stdout string `json:",omitempty"`
	// Stderr is a file for errors. Empty means that of Stdout.
	Stderr string `json:",omitempty"`
	// Append keeps what the files have. Otherwise the first attempt empties a file, and each later one
	// moves the earlier output to a hidden name beside it. The ranks of a group or the members of an
	// array always append to a file that they share, and so does an Endless task that restarts.
	Append bool `json:",omitzero"`
}
