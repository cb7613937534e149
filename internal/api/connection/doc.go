// Package connection finds out where a user's cluster is and how to authenticate there, from flags,
// the environment and the file of contexts. The command and package master/client/contexts share it,
// so that both reach the same cluster as the same user.
package connection
