// Package churn tests that the tables of the master and of a slave level off over a year of virtual time.
package churn
