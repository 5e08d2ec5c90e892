"""The Django project of bench.py --only django, and the programs that measure it. They run in another interpreter than
bench.py, the one that has Django, and print their figures as JSON."""
