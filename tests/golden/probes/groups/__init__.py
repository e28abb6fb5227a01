"""The probes. Each module adds its probes to a group when it is imported."""
