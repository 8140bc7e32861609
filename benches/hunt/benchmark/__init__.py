"""The benchmarks of known.py: `aimed` runs each workload as it is, and `generic` with default faults and load."""
