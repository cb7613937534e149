// Package procgroup starts and kills programs in process groups of their own.
package procgroup
